/** Whether the client wants HTML. Browsers name the type; a wildcard alone does not count. */
export function asksForPage(accept = ''): boolean {
  return accept.split(',').some((one) => /^\s*text\/html\s*(?:;|$)/i.test(one));
}

/** These headers forbid caching and content-type sniffing. */
export const dataHeaders = {
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
};

export function pageHeaders(policy: string): Readonly<Record<string, string>> {
  return { ...dataHeaders, vary: 'accept', 'content-security-policy': policy };
}
