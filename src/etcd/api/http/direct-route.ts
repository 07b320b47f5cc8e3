import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';

/**
 * A frequent request that is answered without the framework, whose routing, hooks and wrappers cost
 * more than the answer. The framework needs the same route: it still gets other spellings of the
 * URL, and every request that the rules of access refuse.
 */
export type DirectRoute = {
  readonly method: string;
  /** Must not throw. The response gets `usual` among its headers. */
  answer(
    request: IncomingMessage,
    response: ServerResponse,
    usual: Readonly<OutgoingHttpHeaders>,
  ): void;
};

/** By the whole URL of the request. */
export type DirectRoutes = Map<string, DirectRoute>;
