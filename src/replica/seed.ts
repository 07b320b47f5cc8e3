/**
 * Makes the data directory of a replica's first member from a snapshot of the source. A replica is
 * a cluster that is kept as a live copy of another cluster, its source. This first copy is called
 * the seed.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, statfsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isNoSpace } from '../backup/restore/no-space.ts';
import { membersToAsk } from '../backup/save/choose-member.ts';
import { openBare } from '../backup/source/member-snapshot.ts';
import { deadlineOf, findMembers, probeMember, type Source } from '../backup/source/source.ts';
import { DiskScratch } from '../backup/work/scratch.ts';
import { warningLog } from '../backup/work/warning-log.ts';
import type { Progress } from '../base/progress.ts';
import { messageOf } from '../base/text/error-text.ts';
import { humanBytes } from '../base/text/human-bytes.ts';
import { CallError, hasEtcdError } from '../client/call-error.ts';
import { currentRevision } from '../client/current-revision.ts';
import {
  type ClusterView,
  type MemberView,
  nameOf,
} from '../command-support/cluster/cluster-view.ts';
import { badArguments } from '../command-support/failure.ts';
import { memberResult, type Result } from '../etcd/db/output.ts';
import { NewDataDir } from '../etcd/db/restore/new-data-dir.ts';
import {
  type NewMember,
  QuotaTooSmall,
  restoreSnapshot,
  type Seed,
} from '../etcd/db/restore/restore.ts';
import { nodeDisk } from '../etcd/storage/file-system/node-disk.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { formatId } from '../proto/ids.ts';
import { failAtSource, Refusal, type Sides } from './sides.ts';
import { requireOneMember } from './source-endpoint.ts';
import { seededAccess } from './users/source-record.ts';
import { usersFingerprint } from './users/source-users.ts';

export type WantedMember = {
  readonly dataDir: string;
  readonly walDir: string;
  readonly name: string;
  readonly peerUrls: string;
  /** If empty, a random token is used, which gives every seed a new cluster id. */
  readonly token: string;
  readonly quotaBytes: number;
  readonly rootPasswordFile: string;
  /**
   * The ID of the cluster that this seed replaces. It is stopped for the seed, so the source must
   * be neither that cluster nor its replica.
   */
  readonly replaces?: string;
  /**
   * Refuse a source that has authentication on. The replica would have the source's users, and the
   * operator could not log in to it.
   */
  readonly refusesAuthentication?: boolean;
};

export type Seeding = Omit<Sides, 'replica'> & { readonly progress: Progress };

/** A crash leaves no partial member, because the data directory is renamed into place last. */
export async function seed(work: Seeding, wanted: WantedMember): Promise<Result> {
  const { source, say } = work;
  const view = await findMembers(source).catch((error: unknown) => failAtSource(source, error));
  await requireFitEndpoints(source, view);
  const [member] = membersToAsk(view);
  if (member === undefined)
    throw new Refusal('NoSource', 'no healthy member of the source answers');
  const usedBytes = member.status?.dbSizeInUse ?? 0;
  if (usedBytes > wanted.quotaBytes) throw noRoom(wanted, new QuotaTooSmall(usedBytes));
  if (usedBytes > freeBytes(wanted.dataDir)) throw noDiskSpace(usedBytes);
  await requireFitting(work, view, wanted);
  say(`seeding from ${nameOf(member)} of cluster ${formatId(view.clusterId)}`);
  const scratch = new DiskScratch();
  try {
    // A folder that cannot be used is refused before the download, which may take an hour.
    const dataDir = wanted.dataDir || `${wanted.name}.etcd`;
    await (await NewDataDir.begin(nodeDisk, dataDir, wanted.walDir)).abandon();
    const { path, record } = await download(work, view, member, scratch);
    const { walDir, rootPasswordFile, quotaBytes } = wanted;
    const request = {
      member: newMemberOf(wanted),
      dataDir,
      walDir,
      rootPasswordFile,
      seed: { record, quotaBytes, access: seededAccess },
    };
    const reporting = { log: warningLog(say), progress: work.progress };
    return memberResult(dataDir, await restoreSnapshot(path, request, reporting));
  } catch (error) {
    if (error instanceof QuotaTooSmall) throw noRoom(wanted, error);
    if (isNoSpace(error)) throw noDiskSpace(member.status?.dbSize ?? 0);
    if (!hasEtcdError(error, 'PermissionDenied') && !hasEtcdError(error, 'UserEmpty')) throw error;
    const advice = 'a replica needs a user of the source that has the role root';
    throw new Refusal('SourceRefuses', `${messageOf(error)}: ${advice}`);
  } finally {
    work.progress.hide();
    scratch.clear();
  }
}

/**
 * Checks all given endpoints, not only the one that the snapshot comes from, because `replica
 * follow` may later use any of them.
 */
async function requireFitEndpoints(source: Source, { members }: ClusterView): Promise<void> {
  const { endpoints } = await source.session.settings();
  const check = async ({ endpoint }: MemberView): Promise<void> => {
    const connection = await source.session.connect([endpoint]);
    await requireOneMember(source, connection).finally(() => connection.close());
  };
  const given = members.filter(({ endpoint, status }) => status && endpoints.includes(endpoint));
  // A member that has just failed is no reason to refuse the others.
  for (const result of await Promise.allSettled(given.map(check)))
    if (result.status === 'rejected' && result.reason instanceof Refusal) throw result.reason;
}

function freeBytes(path: string): number {
  let folder = resolve(path);
  while (!existsSync(folder)) folder = dirname(folder);
  const { bavail, bsize, blocks } = statfsSync(folder);
  // A tmpfs without a limit reports no blocks.
  return blocks === 0 ? Infinity : bavail * bsize;
}

async function requireFitting({ source }: Seeding, view: ClusterView, wanted: WantedMember) {
  const origins = [view.clusterId, ...(view.replica ? [view.replica.sourceId] : [])];
  if (origins.map(formatId).includes(wanted.replaces ?? '')) {
    const what = `the source is cluster ${wanted.replaces}, which this seed replaces, or its replica`;
    // The operator first tries a seed in temporary space, and does not retry that trial after this
    // exit code. A retry must not happen, because it would pass as soon as the source is promoted.
    throw badArguments(`${what}: correct the endpoints, or withdraw the request`);
  }
  if (!wanted.refusesAuthentication) return;
  const connection = await source.session.connect();
  // etcd 3.4 lacks this call. The operator then reports that it cannot log in.
  const status = await connection
    .call(methods.Auth.AuthStatus, {}, deadlineOf(source))
    .catch((error: unknown) => ({ enabled: hasEtcdError(error, 'UserEmpty') }))
    .finally(() => connection.close());
  if (!status.enabled) return;
  throw new Refusal(
    'SourceHasUsers',
    'the source has authentication enabled, and so has its replica: set spec.auth.enabled, and ' +
      'give the password of a user with the role root in spec.replica.source',
  );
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
    // Read the users and the time before the snapshot, so that a change in between counts as made
    // after the seed.
    const users = await usersFingerprint(source, connection);
    const seededMs = clock.wallMs();
    const { mark, revision, isCurrent } = await probeMember(source, connection, view.members);
    // The probe does not say whether its linearizable read was refused or unanswered, so repeat the
    // read to get its error.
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
      sourceId: view.clusterId,
      seededUsers: users,
      seededMs,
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

/** A replica begins with one member. */
export function newMemberOf({ name, peerUrls, token }: WantedMember): NewMember {
  const initialCluster = peerUrls.replace(/[^,]+/g, (url) => `${name}=${url}`);
  return { name, peerUrls, initialCluster, token: token || randomUUID() };
}

export class NoRoom extends Refusal {
  readonly storeBytes: number;

  constructor(message: string, storeBytes: number) {
    super('NoSpace', message);
    this.storeBytes = storeBytes;
  }
}

function noDiskSpace(storeBytes: number): NoRoom {
  const needed = `the source's data needs about ${humanBytes(storeBytes)}`;
  return new NoRoom(`no space left on device: ${needed}`, storeBytes);
}

function noRoom({ quotaBytes }: WantedMember, { storeBytes, neededBytes }: QuotaTooSmall): NoRoom {
  return new NoRoom(
    `the source's data takes ${humanBytes(storeBytes)} here, too much for a quota of ` +
      `${humanBytes(quotaBytes)}: seed and run the replica with --quota-backend-bytes=${neededBytes} or more`,
    storeBytes,
  );
}
