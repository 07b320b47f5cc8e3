import type { FastifyReply } from 'fastify';
import { STATUS_CODES } from '../../../base/system/node-http.ts';

/** A text answer, byte for byte as etcd gives it. */
export type TextResponse = {
  readonly status: number;
  readonly body: string;
  /** Go sets `X-Content-Type-Options` where it writes an error or a probe's answer. */
  readonly nosniff: boolean;
};

function headersOf({ nosniff }: TextResponse): Readonly<Record<string, string>> {
  const type = { 'content-type': 'text/plain; charset=utf-8' };
  return nosniff ? { 'x-content-type-options': 'nosniff', ...type } : type;
}

export function send(reply: FastifyReply, answer: TextResponse): FastifyReply {
  return reply.code(answer.status).headers(headersOf(answer)).send(answer.body);
}

/** The whole text of a connection's last response. */
export function closingResponse(
  answer: TextResponse,
  headers: Readonly<Record<string, string>>,
): string {
  const { status, body } = answer;
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`;
  for (const [name, value] of Object.entries({ ...headers, ...headersOf(answer) }))
    head += `${name}: ${value}\r\n`;
  return `${head}content-length: ${Buffer.byteLength(body)}\r\nconnection: close\r\n\r\n${body}`;
}

/** Refuses a method other than GET on a GET-only path. */
export function methodNotAllowed(reply: FastifyReply): FastifyReply {
  reply.header('allow', 'GET');
  return send(reply, { status: 405, body: 'Method Not Allowed\n', nosniff: true });
}

export function notFound(reply: FastifyReply): FastifyReply {
  return send(reply, { status: 404, body: '404 page not found\n', nosniff: true });
}
