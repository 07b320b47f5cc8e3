/**
 * Makes one backup: chooses a member, finds the history that its data belongs to, and stores its
 * snapshot with metadata. A history is one unbroken sequence of a cluster's revisions; a restore
 * begins a new one.
 */

import { createHash } from 'node:crypto';
import type { Connection } from '../../client/connection.ts';
import { exitCodes, Failure } from '../../command-support/failure.ts';
import { formatId } from '../../proto/ids.ts';
import { type Backup, snapshotFile } from '../destination/backups.ts';
import { Claim, removeLeftovers } from '../destination/claim.ts';
import {
  type BackupMetadata,
  backupName,
  metadataSuffix,
  timeText,
} from '../destination/metadata.ts';
import { formatJson } from '../destination/record.ts';
import { readCatalog } from '../history/catalog.ts';
import { type History, withItem } from '../history/histories.ts';
import { begin, identify, judge } from '../history/identify.ts';
import { hashMember, type MemberSnapshot, openSnapshot } from '../source/member-snapshot.ts';
import { findMembers, type MemberProbe, probeMember, type Source } from '../source/source.ts';
import type { Work } from '../work/work.ts';
import { membersToAsk } from './choose-member.ts';
import type { ReportFile } from './report-file.ts';
import { type Comparing, type Opinion, OutvotedError, secondOpinion } from './second-opinion.ts';

export type Saving = {
  /** The value of `--once`, a token that all attempts at one backup share; empty if not given. */
  readonly request: string;
  readonly report: ReportFile;
  /** Keeps the unencrypted snapshot as a scratch file, to verify it without the private key. */
  readonly keepsPlain: boolean;
};

export type Saved = Backup & {
  readonly plainPath?: string | undefined;
  /** All histories in the backups' folder or bucket, including this backup. */
  readonly histories: readonly History[];
};

type Opened = {
  readonly snapshot: MemberSnapshot;
  readonly history: History;
  readonly others: readonly History[];
  readonly seen: MemberProbe;
  /** The comparison with another member's hash, which runs while the snapshot is stored. */
  readonly opinion: Promise<Opinion> | undefined;
};

/**
 * A save may need several tries, because another program may take a name or a history's number
 * first.
 */
const triesMax = 10;

/**
 * Saves the cluster from the best member that supplies a snapshot. A member whose hash differs from
 * that of a majority is skipped.
 */
export async function saveBackup(work: Work, source: Source, saving: Saving): Promise<Saved> {
  const { report } = saving;
  report.stage = 'cluster';
  const view = await findMembers(source);
  const reasons: string[] = [];
  let candidates = membersToAsk(view);
  for (const member of membersToAsk(view)) {
    if (!candidates.includes(member)) continue;
    const ended = new AbortController();
    const stop = AbortSignal.any([work.stop, ended.signal]);
    const comparing = { source, view, member, candidates, stop, say: work.say };
    let connection: Connection | undefined;
    let opened: Opened | undefined;
    try {
      connection = await source.session.connect([member.endpoint]);
      opened = await openOn(work, comparing, connection, report);
      report.stage = 'destination';
      return await storeSnapshot(work, opened, saving);
    } catch (error) {
      work.stop.throwIfAborted();
      const reason = `${member.name}: ${(error as Error).message}`;
      if (error instanceof OutvotedError) {
        work.say(`Warning: no backup from ${reason}. Replace ${member.name}`);
        candidates = error.majority;
        report.stage = 'cluster';
      } else if (opened !== undefined || report.stage !== 'cluster') throw error;
      reasons.push(reason);
    } finally {
      ended.abort();
      work.progress.hide();
      opened?.snapshot.close();
      connection?.close();
    }
  }
  const why = reasons.length === 0 ? 'no healthy voting member answers' : reasons.join('\n');
  throw new Failure(exitCodes.interrupted, `no member gives a snapshot: ${why}`);
}

async function openOn(
  work: Work,
  comparing: Comparing,
  connection: Connection,
  report: ReportFile,
): Promise<Opened> {
  const { store, clock, stop } = work;
  const { source, view, member } = comparing;
  const asked = { source, connection, member, stop };
  const atDestination = async <T>(run: () => Promise<T>): Promise<T> => {
    report.stage = 'destination';
    const result = await run();
    report.stage = 'cluster';
    return result;
  };
  let looks = 0;
  const look = async () => {
    const catalog = await atDestination(() => readCatalog(store));
    const { members } = looks++ === 0 ? view : await findMembers(source);
    return { catalog, seen: await probeMember(source, connection, members) };
  };
  for (let tried = 1; tried <= triesMax; tried += 1) {
    const { catalog, seen, found } = await identify(work, look);
    // A damaged member also fails to match the last backup's hash, just like a restored cluster. So
    // compare it with the other members before concluding that it was restored, and beginning a new
    // history.
    const isKnown = catalog.histories.some(({ clusterId }) => clusterId === seen.clusterId);
    const hashed = isKnown && !('backups' in found) && (await hashMember(asked, clock));
    if (hashed) await secondOpinion({ ...comparing, say: () => {} }, hashed);
    const history = await atDestination(() => begin(work, catalog, found));
    if (history === undefined) continue;
    const snapshot = await openSnapshot(asked, clock);
    // Probe again, because the snapshot must come from the same process and data that were
    // identified above.
    const again = await probeMember(source, connection).catch(() => undefined);
    const isSame =
      again?.clusterId === seen.clusterId &&
      ownOrigin(again) === ownOrigin(seen) &&
      again.revision >= snapshot.figures.revision &&
      judge([seen.mark], seen.revision, again) !== 'other';
    const others = catalog.histories.filter(({ id }) => id !== history.id);
    if (isSame) {
      const opinion = snapshot.hashed && secondOpinion(comparing, snapshot.hashed);
      // Avoids an unhandled rejection: the promise is awaited only after the snapshot is stored.
      void opinion?.catch(() => {});
      return { snapshot, history, others, seen, opinion };
    }
    snapshot.close();
    throw new Error('it ended or changed its data while the snapshot was opened');
  }
  throw new Error(`other programs keep beginning histories in ${store.location}`);
}

/**
 * Creates the claim (a file that reserves the backup's name), writes the snapshot, writes the
 * metadata, and removes the claim. A kill before the metadata leaves files that the next save
 * removes; a kill after it leaves a complete backup.
 */
async function storeSnapshot(work: Work, opened: Opened, saving: Saving): Promise<Saved> {
  const { store, encryption, say } = work;
  const { snapshot, history, others, seen } = opened;
  const { figures, member, version } = snapshot;
  const { request } = saving;
  const { savedAt, name, claim } = await takeName(work, figures.revision, request);
  // A store that refuses deletions, as under a legal hold, must still get its backups.
  const cannotRemove = ({ message }: Error): void => say(`Warning: cannot clean up: ${message}`);
  try {
    for (const left of (await removeLeftovers(work, name, request).catch(cannotRemove)) ?? []) {
      say(`removed what a killed save has left: ${left}`);
    }
    const { recipients } = encryption;
    const { id, clusterId } = history;
    const about = { savedAt, clusterId, history: id, member: member.name, version, ...figures };
    const isBehind = history.backups.some(({ metadata }) => metadata.revision > figures.revision);
    const unwritten: BackupMetadata = {
      ...(recipients.length > 0 ? { format: 2, ...about, recipients } : { format: 1, ...about }),
      bytes: snapshot.bytes,
      sha256: '',
      mark: seen.mark,
      site: work.site,
      protections: work.protections,
      ...(isBehind && { isBehind }),
      ...(request !== '' && { request }),
    };
    const file = snapshotFile({ name, metadata: unwritten });
    const { plainPath, ...written } = await writeSnapshot(work, file, about, snapshot, saving);
    const metadata = { ...unwritten, ...written, ...(await opened.opinion) };
    work.stop.throwIfAborted();
    await claim.assertHeld();
    if (!(await store.create(name + metadataSuffix, formatJson(metadata)))) {
      throw new Error(`${store.location}${name}${metadataSuffix} exists`);
    }
    await claim.release(cannotRemove);
    const backup = { name, metadata, isWhole: true };
    const histories = [...others, withItem(history, backup)].sort((a, b) => (a.id < b.id ? -1 : 1));
    return { ...backup, plainPath, histories };
  } catch (error) {
    await claim.abandon();
    throw error;
  }
}

/** Incompressible data grows by zstd's and age's framing, and each recipient adds to the header. */
function encryptedBytesMax(bytes: number, recipients: number): number {
  return Math.ceil(bytes * 1.01) + 4_096 * (recipients + 1);
}

async function writeSnapshot(
  { store, scratch, encryption, progress, stop }: Work,
  file: string,
  facts: object,
  snapshot: MemberSnapshot,
  { report, keepsPlain }: Saving,
) {
  progress.begin('saving', snapshot.bytes, 'bytes');
  async function* fromMember(): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of snapshot.chunks) {
        yield chunk;
        progress.advance(chunk.length);
      }
    } catch (error) {
      report.stage = 'cluster';
      throw error;
    }
  }
  const plainPath = keepsPlain ? await scratch.keep(fromMember()) : undefined;
  const plain = plainPath === undefined ? fromMember() : scratch.chunks(plainPath);
  const keys = encryption.recipients.length;
  // An unencrypted file needs no second hash, because checking the snapshot has already hashed
  // those bytes.
  const hash = keys > 0 ? createHash('sha256') : undefined;
  let bytes = 0;
  async function* stored(): AsyncGenerator<Uint8Array> {
    for await (const chunk of keys > 0 ? encryption.encrypt(plain) : plain) {
      hash?.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
  }
  const most = keys > 0 ? encryptedBytesMax(snapshot.bytes, keys) : snapshot.bytes;
  const known = Object.entries({ ...facts, ...(keys === 0 && { bytes: most }) });
  const about = Object.fromEntries(known.map(([key, value]) => [key, `${value}`]));
  await store.write(file, stored(), { bytes: most, about, stop });
  return { bytes, sha256: hash?.digest('hex') ?? snapshot.sha256(), plainPath };
}

/**
 * Claims a name. Names contain the time in seconds, so this second's name may already belong to
 * another backup or to a killed save.
 */
async function takeName(work: Work, revision: number, request: string) {
  const { store, clock, stop } = work;
  for (let tried = 1; ; tried += 1) {
    const savedAtMs = clock.wallMs();
    const name = backupName(savedAtMs, revision);
    const claim = await Claim.take(work, name, request);
    if (claim !== undefined) return { savedAt: timeText(savedAtMs), name, claim };
    if (tried === triesMax) throw new Error(`${store.location}${name} exists`);
    await clock.after(1_000, stop);
  }
}

/**
 * The id that the probed member recorded when its data directory was made (its origin). Undefined
 * for Go etcd, which records none.
 */
function ownOrigin({ mark, memberId }: MemberProbe): string | undefined {
  return mark.origins[formatId(memberId)];
}
