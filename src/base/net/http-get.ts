import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';
import { nodeHttps, request } from '../system/node-http.ts';
import { nameLookup } from './name-lookup.ts';

export type HttpAnswer = {
  readonly ok: boolean;
  readonly text: string;
  readonly headers: IncomingMessage['headers'];
};

/**
 * Gets a URL, without a proxy, and follows no redirect. `fetch` would use Node's own
 * name lookup.
 */
export async function httpGet(
  url: string | URL,
  signal: AbortSignal,
  bytesMax: number,
  options?: Pick<RequestOptions, 'socketPath' | 'ca' | 'cert' | 'key' | 'servername'>,
): Promise<HttpAnswer> {
  const lookup = nameLookup.forSockets();
  const send = new URL(url).protocol === 'https:' ? nodeHttps().request : request;
  const sent = send(url, { signal, agent: false, lookup, ...options }).end();
  // An error that comes after the response's headers also ends its body, and is thrown where the
  // body is read.
  sent.on('error', () => {});
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error('the answer is too large');
    chunks.push(chunk);
  }
  const { statusCode, headers } = response;
  return { ok: statusCode === 200, text: Buffer.concat(chunks).toString(), headers };
}
