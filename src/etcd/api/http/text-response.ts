import type { FastifyReply } from 'fastify';

/** A text answer, byte for byte as etcd gives it. */
export type TextResponse = {
  readonly status: number;
  readonly body: string;
  /** Go sets `X-Content-Type-Options` where it writes an error or a probe's answer. */
  readonly nosniff: boolean;
};

export function send(reply: FastifyReply, answer: TextResponse): FastifyReply {
  if (answer.nosniff) reply.header('x-content-type-options', 'nosniff');
  return reply
    .code(answer.status)
    .header('content-type', 'text/plain; charset=utf-8')
    .send(answer.body);
}

/** Refuses a method other than GET on a GET-only path. */
export function methodNotAllowed(reply: FastifyReply): FastifyReply {
  reply.header('allow', 'GET');
  return send(reply, { status: 405, body: 'Method Not Allowed\n', nosniff: true });
}

export function notFound(reply: FastifyReply): FastifyReply {
  return send(reply, { status: 404, body: '404 page not found\n', nosniff: true });
}
