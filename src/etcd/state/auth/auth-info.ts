/** The caller's identity and the auth revision at which it was established. */
export type AuthInfo = {
  readonly username: string;
  /** 0 for an anonymous caller. */
  readonly revision: number;
};

export const anonymous: AuthInfo = { username: '', revision: 0 };

/** The server's own requests, such as lease expiry and health checks, run as root. */
export const rootName = 'root';
