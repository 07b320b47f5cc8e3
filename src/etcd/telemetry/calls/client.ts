import { escapedName } from './names.ts';

/** The sender of a call. All fields are safe to show. */
export type Client = {
  /** Empty without a valid token or a certificate. */
  readonly user: string;
  /** `host:port`, or `unix`. */
  readonly address: string;
  /** `user@host`. It has no port, so that many short connections add up. */
  readonly name: string;
};

export function clientOf(username: string | undefined, address = 'unix'): Client {
  const user = escapedName(username ?? '');
  const host = address.replace(/:\d+$/, '');
  return { user, address, name: user === '' ? host : `${user}@${host}` };
}

export function hostOf({ user, name }: Client): string {
  return user === '' ? name : name.slice(user.length + 1);
}
