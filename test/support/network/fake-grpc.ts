import type { TestContext } from 'node:test';
import { Server, ServerCredentials, type UntypedHandleCall } from '@grpc/grpc-js';

/**
 * Serves encoded messages on a loopback port until the test ends. The handlers are listed by path,
 * and one without the parameter for its answer gets a stream.
 */
export async function serveGrpc(
  t: TestContext,
  handlers: Readonly<Record<string, (...parameters: never[]) => unknown>>,
): Promise<number> {
  const server = new Server();
  const same = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
  for (const [path, handler] of Object.entries(handlers)) {
    const kind = handler.length === 2 ? 'unary' : 'bidi';
    server.register(path, handler as UntypedHandleCall, same, same, kind);
  }
  t.after(() => server.forceShutdown());
  return await new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(port) : reject(error),
    );
  });
}
