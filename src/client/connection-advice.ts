/** Hints for TLS mismatches, whose raw errors do not explain the problem. */
const advice: readonly (readonly [cause: RegExp, toDo: string])[] = [
  [/^Failed to connect$/, 'if the members have TLS, use https:// and --cacert'],
  [/^wrong version number/, 'if the members have no TLS, use http:// and leave out --cacert'],
  [
    /^Client network socket disconnected before/,
    'behind a proxy, the members may be down. If they have no TLS, use http:// and leave out --cacert',
  ],
  [/alert certificate required/, 'pass a client certificate with --cert and --key'],
  [/certificate signed by unknown authority/, 'pass the CA file of the members with --cacert'],
];

/** Tidies a Node.js connection error and adds a hint if flags are the likely cause. */
export function withAdvice(cause: string): string {
  const plain = cause
    // Strip OpenSSL's error codes and source locations.
    .replace(/^\w+:error:\w+:SSL routines:[^:]*:([^:]+):.*$/, '$1');
  const toDo = advice.find(([pattern]) => pattern.test(plain))?.[1];
  return toDo === undefined ? plain : `${plain}; ${toDo}`;
}
