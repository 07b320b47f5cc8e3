/** Enables authentication in a new cluster, for the operator or as Bitnami's image does. */
import { isLoopback } from '../../base/net/proxy.ts';
import type { Config } from '../config/config.ts';
import { rootName } from '../state/auth/auth-info.ts';
import { encodeHash } from '../state/auth/password-hasher.ts';
import { emptyRevision } from '../state/first-revision.ts';
import type { Participant } from './joining.ts';
import type { OpenedMember } from './open-member.ts';

export type RootPassword = {
  /** Returns the password, or throws if its file cannot be read. */
  (): string;
  /**
   * Set for the operator's password for an initial member. Unlike ETCD_ROOT_PASSWORD, that password
   * applies whatever the store holds and whichever address the member listens on.
   */
  readonly isForFounder?: true;
};

const founderVariable = 'ETCDTS_FOUNDER_ROOT_PASSWORD_FILE';

/**
 * The password that the operator gives to the initial members of a cluster with `spec.auth`. A pod
 * keeps its variables across restarts, so ETCDTS_FOUNDER_STATE says whether the cluster is still
 * new. A later start must not undo `auth disable`.
 */
export function initialRootPassword(
  env: Readonly<Record<string, string | undefined>>,
  read: (path: string) => string,
): RootPassword | undefined {
  const { [founderVariable]: file, ETCDTS_FOUNDER_STATE: state } = env;
  if (file === undefined || state !== 'new') return undefined;
  return Object.assign(() => read(file), { isForFounder: true } as const);
}

const byHand = '"etcdctl user add root", then "etcdctl auth enable"';

/**
 * Adds the user root and enables authentication, if other machines can reach the member and its
 * store has never had a key. It must finish before any client is served. Each step can be repeated,
 * so the next start continues after a crash, and several members can do this at once.
 *
 * ETCD_ROOT_PASSWORD leaves any other store as it is, because clients without a password may use
 * it. The operator's password for an initial member also protects data that the member has
 * restored.
 */
export async function applyRootPassword(
  member: Participant,
  { state, auth }: Pick<OpenedMember, 'state' | 'auth'>,
  password: RootPassword,
): Promise<void> {
  const { config, clock, log } = member;
  const { loop } = member.replicatedLog;
  const isDue = (): boolean =>
    !state.current.auth.isEnabled &&
    (password.isForFounder ??
      (isExposed(config) && state.current.store.currentRevision === emptyRevision));
  const succeeds = (work: Promise<unknown>): Promise<boolean> =>
    work.then(
      () => true,
      async (error: unknown) => {
        log.info('serving no clients until authentication is enabled', { error });
        await clock.after(config.electionTimeoutMs);
        return false;
      },
    );
  const enable = async (hashedPassword: string): Promise<void> => {
    if (state.current.auth.user(rootName) === undefined) {
      await loop.propose({ authUserAdd: { name: rootName, hashedPassword } });
    }
    await loop.propose({ authUserGrantRole: { user: rootName, role: rootName } });
    await loop.propose({ authEnable: {} });
    log.info(`added the user root with ${variableOf(password)}, and enabled authentication`);
  };
  while (isDue() && !member.isStopping) {
    // The store may look empty only because this member is behind, so it catches up first.
    if (!(await succeeds(loop.readBarrier())) || !isDue()) continue;
    await succeeds(enable(await hashOf(password, auth.passwords)));
  }
  if (state.current.auth.isEnabled || member.isStopping) return;
  log.warn(
    isExposed(config)
      ? 'ETCD_ROOT_PASSWORD creates no user, because the store already has data: any client can ' +
          `read and write until you run ${byHand}`
      : 'ETCD_ROOT_PASSWORD creates no user, because the member listens only on this machine or ' +
          'in this container. To serve others, set ETCD_LISTEN_CLIENT_URLS and ' +
          `ETCD_ADVERTISE_CLIENT_URLS; if the store has data by then, first run ${byHand}`,
  );
}

function variableOf({ isForFounder }: RootPassword): string {
  return isForFounder ? founderVariable : 'ETCD_ROOT_PASSWORD';
}

function isExposed({ listenClientUrls, http }: Config): boolean {
  return [...listenClientUrls, ...http.listenUrls].some(
    ({ scheme, host, port }) =>
      scheme.startsWith('http') && !isLoopback({ host, port: Number(port) }),
  );
}

async function hashOf(
  password: RootPassword,
  hasher: OpenedMember['auth']['passwords'],
): Promise<string> {
  try {
    const text = password();
    if (text === '') throw new Error('the password is empty');
    return encodeHash(await hasher.hash(text));
  } catch (cause) {
    throw new Error(`cannot use ${variableOf(password)}`, { cause });
  }
}
