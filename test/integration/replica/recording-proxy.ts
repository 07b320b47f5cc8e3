/** An HTTP/2 proxy that notes every gRPC call on its way to one member. */
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import type { TestContext } from 'node:test';

export type RecordedCall = {
  readonly path: string;
  readonly userAgent: string;
  /** The request's body so far, with gRPC's framing. */
  readonly chunks: readonly Buffer[];
};

/** It forwards only HTTP/2, so nothing reaches the member without a record. */
export async function startRecordingProxy(
  t: TestContext,
  port: number,
  memberUrl: string,
): Promise<readonly RecordedCall[]> {
  const calls: RecordedCall[] = [];
  const server = createServer();
  server.on('session', (session) => {
    const upstream = connect(memberUrl);
    for (const [own, other] of [
      [session, upstream],
      [upstream, session],
    ] as const) {
      own.on('error', () => {}); // `close` follows.
      own.on('close', () => other.destroy());
    }
    session.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      const chunks: Buffer[] = [];
      calls.push({ path: headers[':path'] ?? '', userAgent: headers['user-agent'] ?? '', chunks });
      stream.on('data', (chunk: Buffer) => chunks.push(chunk));
      forward(stream, headers, upstream);
    });
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return calls;
}

function forward(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  upstream: ClientHttp2Session,
): void {
  stream.on('error', () => {});
  if (upstream.closed || upstream.destroyed) return void stream.destroy();
  const request = upstream.request(headers);
  let trailers: IncomingHttpHeaders = {};
  request.on('error', () => stream.destroy());
  request.on('trailers', (received: IncomingHttpHeaders) => (trailers = received));
  request.on('response', (answer) => {
    if (stream.destroyed || stream.closed) return;
    // A call that fails at once has its status among the headers, and nothing after them.
    const endStream = 'grpc-status' in answer;
    stream.respond(answer, { endStream, waitForTrailers: !endStream });
    if (endStream) request.resume();
    else request.pipe(stream);
  });
  stream.on('wantTrailers', () => stream.sendTrailers(trailers));
  stream.on('close', () => request.destroy());
  stream.pipe(request);
}
