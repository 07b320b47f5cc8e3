/** Makes the data directory of a replica's first member from a snapshot of the source. */
import { randomUUID } from 'node:crypto';
import { membersToAsk } from '../backup/save/choose-member.ts';
import { openBare } from '../backup/save/member-snapshot.ts';
import { DiskScratch } from '../backup/scratch.ts';
import { currentRevision, findMembers, probeMember } from '../backup/source.ts';
import { type Log, silentLog } from '../base/log.ts';
import type { Progress } from '../base/progress.ts';
import { messageOf } from '../base/text/error-text.ts';
import { humanBytes } from '../base/text/human-bytes.ts';
import { CallError, hasEtcdError } from '../client/call-error.ts';
import { type ClusterView, type MemberView, nameOf } from '../ctl/status/cluster-view.ts';
import type { DbCall } from '../etcd/db/command.ts';
import type { Result } from '../etcd/db/output.ts';
import { QuotaTooSmall, restoreSnapshot, type Seed } from '../etcd/db/restore/restore.ts';
import { formatId } from '../etcd/proto/ids.ts';
import { failAtSource, Refusal, type Sides } from './sides.ts';
import { usersFingerprint } from './users.ts';

export type WantedMember = {
  readonly dataDir: string;
  readonly walDir: string;
  readonly name: string;
  readonly peerUrls: string;
  /** Empty for a random one, which gives every seed a new cluster id. */
  readonly token: string;
  readonly quotaBytes: number;
  readonly rootPasswordFile: string;
};

export type Seeding = Omit<Sides, 'replica'> & { readonly progress: Progress };

/** A crash leaves no member: the directory gets its name last. */
export async function seed(work: Seeding, wanted: WantedMember): Promise<Result> {
  const { source, say } = work;
  const view = await findMembers(source).catch((error: unknown) => failAtSource(source, error));
  const [member] = membersToAsk(view);
  if (member === undefined)
    throw new Refusal('NoSource', 'no healthy member of the source answers');
  const usedBytes = member.status?.dbSizeInUse ?? 0;
  if (usedBytes > wanted.quotaBytes) throw noRoom(wanted, new QuotaTooSmall(usedBytes));
  say(`seeding from ${nameOf(member)} of cluster ${formatId(view.clusterId)}`);
  const scratch = new DiskScratch();
  try {
    const { path, record } = await download(work, view, member, scratch);
    let result: Result | undefined;
    const call = restoreCall(work, wanted, path, (printed) => (result = printed));
    await restoreSnapshot(call, undefined, { record, quotaBytes: wanted.quotaBytes });
    return result as Result;
  } catch (error) {
    if (error instanceof QuotaTooSmall) throw noRoom(wanted, error);
    if (!hasEtcdError(error, 'PermissionDenied') && !hasEtcdError(error, 'UserEmpty')) throw error;
    const advice = 'a replica needs a user of the source that has the role root';
    throw new Refusal('SourceRefuses', `${messageOf(error)}: ${advice}`);
  } finally {
    work.progress.hide();
    scratch.clear();
  }
}

async function download(
  work: Seeding,
  view: ClusterView,
  member: MemberView,
  scratch: DiskScratch,
) {
  const { source, clock, stop, progress } = work;
  const connection = await source.session.connect([member.endpoint]);
  try {
    // Both come before the snapshot, so that a change in between counts as a later one.
    const users = await usersFingerprint(source, connection);
    const seededMs = clock.wallMs();
    const { mark, revision, isCurrent } = await probeMember(source, connection, view.members);
    // The probe does not tell a refused read from an unanswered one.
    if (!isCurrent) await currentRevision(connection, source.answerMs).catch(noQuorum);
    const snapshot = await openBare({ source, connection, member, stop });
    progress.begin('downloading the snapshot', snapshot.bytes, 'bytes');
    const counted = async function* (): AsyncGenerator<Uint8Array> {
      for await (const chunk of snapshot.chunks) {
        progress.advance(chunk.length);
        yield chunk;
      }
    };
    const path = await scratch.keep(counted()).finally(() => snapshot.close());
    const record: Seed['record'] = {
      ...{ sourceId: view.clusterId, seededUsers: users, seededMs },
      sourceEndpoints: (await source.session.settings()).endpoints,
      unverified: 'the source has not compacted since the seed',
      report: { sourceRevision: revision, sourceBytes: snapshot.bytes, mark: JSON.stringify(mark) },
    };
    return { path, record };
  } finally {
    connection.close();
  }
}

function noQuorum(error: unknown): never {
  if (!(error instanceof CallError && error.isUnanswered)) throw error;
  throw new Refusal('NoSource', 'the source has no quorum, and a replica needs one to be seeded');
}

function restoreCall(
  { progress, say }: Seeding,
  wanted: WantedMember,
  path: string,
  printResult: DbCall['printResult'],
): DbCall {
  const { name, peerUrls } = wanted;
  const texts: Readonly<Record<string, string>> = {
    name,
    'data-dir': wanted.dataDir,
    'wal-dir': wanted.walDir,
    'initial-advertise-peer-urls': peerUrls,
    'initial-cluster': peerUrls.replace(/[^,]+/g, (url) => `${name}=${url}`),
    'initial-cluster-token': wanted.token || randomUUID(),
    'root-password-file': wanted.rootPasswordFile,
  };
  const warn = (message: string): void => say(`Warning: ${message}`);
  const log: Log = { ...silentLog, warn, error: warn, child: () => log };
  const flags = { text: (flag: string) => texts[flag] ?? '', isOn: () => false, number: () => 0 };
  return { operands: [path], flags, printResult, log, progress };
}

export class NoRoom extends Refusal {
  readonly storeBytes: number;

  constructor(message: string, storeBytes: number) {
    super('NoSpace', message);
    this.storeBytes = storeBytes;
  }
}

function noRoom({ quotaBytes }: WantedMember, { storeBytes, neededBytes }: QuotaTooSmall): NoRoom {
  return new NoRoom(
    `the source's data takes ${humanBytes(storeBytes)} here, too much for a quota of ` +
      `${humanBytes(quotaBytes)}: seed and run the replica with --quota-backend-bytes=${neededBytes} or more`,
    storeBytes,
  );
}
