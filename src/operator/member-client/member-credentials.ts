/** The credentials for calling a member: PEM texts for TLS, and an etcd user. */
export type MemberCredentials = {
  /** Used for `https://` endpoints. Without it, the system's CAs are trusted. */
  readonly tls?: TlsCredentials;
  /** The TLS credentials for the peer port. */
  readonly peerTls?: TlsCredentials | undefined;
  readonly user?: UserCredentials;
};

export type TlsCredentials = {
  /** The trusted CAs. */
  readonly caBundle: string;
  readonly certificate?: string;
  readonly key?: string;
  /** The name to verify in the member's certificate; by default the endpoint's host. */
  readonly serverName?: string;
};

export type UserCredentials = { readonly name: string; readonly password: string };

export function isSameTls(
  one: TlsCredentials | undefined,
  other: TlsCredentials | undefined,
): boolean {
  const fields = ['caBundle', 'certificate', 'key', 'serverName'] as const;
  return fields.every((field) => one?.[field] === other?.[field]);
}
