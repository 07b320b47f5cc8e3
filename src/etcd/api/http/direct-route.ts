import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';

/**
 * A route for a frequent request that is answered without fastify, whose routing, hooks and
 * wrappers cost more than the answer. fastify must have the same route, because it still gets other
 * spellings of the URL, and every request that the access rules refuse.
 */
export type DirectRoute = {
  readonly method: string;
  /** Must not throw, and must add the headers in `usual` to the response. */
  answer(
    request: IncomingMessage,
    response: ServerResponse,
    usual: Readonly<OutgoingHttpHeaders>,
  ): void;
};

/** The key is the whole URL of the request. */
export type DirectRoutes = Map<string, DirectRoute>;
