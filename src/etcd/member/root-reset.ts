/** The member's side of `etcd-ts db reset-root`. */
import { messageOf } from '../../base/text/error-text.ts';
import { asRoot } from '../api/service/access.ts';
import { rootName } from '../state/auth/auth-info.ts';
import type { AuthStore } from '../state/auth/auth-store.ts';
import { consumeResetFile, writeResetFile } from '../storage/data-dir/root-reset-files.ts';
import type { Participant } from './joining.ts';

type Member = Participant & { readonly authStore: AuthStore };

/** The member polls, because a node has only 128 inotify instances for all processes of a user. */
const POLL_MS = 2_000;

/** Answers requests in the data directory until the member stops. */
export async function serveRootResets(member: Member): Promise<void> {
  while (!member.isStopping) {
    await answerRootReset(member).catch((error: unknown) =>
      member.log.warn("failed to answer a request to reset root's password", { error }),
    );
    await member.clock.after(POLL_MS);
  }
}

/** The request is removed first, so a crash never repeats it. */
async function answerRootReset(member: Member): Promise<void> {
  const { config, clock, log } = member;
  const request = await consumeResetFile(config.dataDir, 'request');
  if (request === undefined) return;
  const { hashedPassword, expiresMs } = request;
  if (!(clock.wallMs() < expiresMs)) throw new Error('the request has expired');
  const error = await changePassword(member, hashedPassword).then(() => undefined, messageOf);
  if (error === undefined) log.warn("reset root's password, as asked through the data directory");
  else log.warn("failed to reset root's password", { error });
  await writeResetFile(config.dataDir, 'answer', { hashedPassword, error });
}

/** The entry is that of `etcdctl user passwd`, so every release and Go etcd apply it. */
async function changePassword(member: Member, hashedPassword: string): Promise<void> {
  const { loop } = member.replicatedLog;
  await loop.readBarrier().catch((error: unknown) => {
    throw new Error(`the member reaches no quorum (${messageOf(error)})`);
  });
  const root = member.authStore.user(rootName);
  if (root === undefined) throw new Error('there is no user root, and authentication is off');
  if (root.options?.noPassword === true) {
    throw new Error(
      'root was added with --no-password: it logs in with a client certificate whose common name is root',
    );
  }
  const authUserChangePassword = { name: rootName, hashedPassword };
  await loop.propose(asRoot(member.authStore, { authUserChangePassword }));
}
