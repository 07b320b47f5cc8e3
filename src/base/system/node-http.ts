import type { Agent as NodeAgent } from 'node:http';
import type { Writable } from 'node:stream';

/**
 * Loads `node:http` without `import`, which saves 30 ms at startup. An import reads every export,
 * including WebSocket, and that compiles Node's whole fetch implementation.
 */
export const { Agent, createServer, IncomingMessage, request, ServerResponse, STATUS_CODES } =
  process.getBuiltinModule('node:http');
export type Agent = NodeAgent;

/** These take 20 ms each to load, so they are loaded only when TLS is used. */
export const nodeHttps = () => process.getBuiltinModule('node:https');
export const nodeTls = () => process.getBuiltinModule('node:tls');

/** Resolves when a request or response can take more data, or has closed. */
export function drained(message: Writable): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      message.off('drain', done);
      message.off('close', done);
      resolve();
    };
    message.on('drain', done);
    message.on('close', done);
  });
}
