/**
 * The follower as the operator runs it. A follower is the process that replays the changes of one
 * cluster, the source, on its live copy, the replica. A promotion makes the replica an ordinary
 * cluster.
 *
 * This follower never exits by itself, because kubelet's pauses between restarts grow to five
 * minutes. In that time the source may compact revisions that the replica still needs.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { listenForStatus } from '../backup/stream/status-server.ts';
import type { FollowerReport } from '../base/reports/follower-report.ts';
import { messageOf } from '../base/text/error-text.ts';
import type { Call } from '../command-support/session/command.ts';
import type { Promotion } from '../proto/generated/replicapb.ts';
import { openReplica } from './connections.ts';
import { Follower } from './follower.ts';
import { promotionText } from './promote.ts';
import { answerRequest, answerRequests } from './requested-promotion.ts';
import type { Seeding } from './seed.ts';
import { isRefusedBySource, type Sides } from './sides.ts';
import { findWrites, lateWritesText } from './source-writes.ts';

const retryMs = 1_000;
const formerSourceEveryMs = 5_000;

type State = { follower?: Follower | undefined; report: FollowerReport };

export async function serveOperator(call: Call, given: Seeding): Promise<void> {
  const orphaned = new AbortController();
  const work = { ...given, stop: AbortSignal.any([given.stop, orphaned.signal]) };
  // `etcd-ts up` holds the other end of this pipe for as long as it lives.
  if (call.session.environment['ETCDTS_STOP_WITH_STDIN'])
    process.stdin.on('close', () => orphaned.abort()).resume();
  const state: State = { report: { problem: '' } };
  const stopReporting = await startReporting(call, work, () => {
    return JSON.stringify({ ...state.report, ...state.follower?.trouble });
  });
  while (!work.stop.aborted) {
    await serveReplica(call, work, state).catch((error: unknown) => {
      const problem = messageOf(error);
      if (problem !== state.report.problem && !work.stop.aborted)
        work.say(`${problem}; trying again`);
      state.report = { ...state.report, problem };
    });
    await work.clock.after(retryMs, work.stop).catch(() => {});
  }
  stopReporting();
  process.stdin.destroy();
}

/** Serves the status, and returns a function that stops doing so. */
async function startReporting({ flags }: Call, { clock }: Seeding, text: () => string) {
  const [address, file] = [flags.text('listen-status'), flags.text('status-file')];
  const server = createServer(({ url }, response) => {
    if (url === '/status') response.setHeader('content-type', 'application/json').end(text());
    else response.writeHead(url === '/livez' ? 200 : 404).end();
  });
  if (address !== '') await listenForStatus(server, address);
  let written = '';
  const stopWriting = clock.every(retryMs, () => {
    if (file === '' || written === text()) return;
    written = text();
    writeFileSync(`${file}.new`, written);
    renameSync(`${file}.new`, file);
  });
  return (): void => {
    stopWriting();
    server.close().closeAllConnections();
  };
}

/**
 * Follows the source, and after a promotion watches it for late writes. Returns if the replica has
 * stopped following for good. Such a replica may still be promoted by force afterwards.
 */
async function serveReplica(call: Call, work: Seeding, state: State): Promise<void> {
  const replica = await openReplica(call, { serializable: true });
  const sides = { ...work, replica };
  const ended = new AbortController();
  try {
    state.report = { ...state.report, problem: '' };
    // Answer the operator's request for a promotion even if the replica has stopped following. Its
    // source is then especially likely to have writes that a forced promotion would lose.
    if (replica.hasEnded) await answerRequest(sides);
    else {
      state.follower = new Follower(sides);
      const answering = answerRequests({
        ...sides,
        stop: AbortSignal.any([work.stop, ended.signal]),
      });
      await state.follower.run().finally(() => ended.abort());
      await answering;
    }
  } finally {
    state.follower = undefined;
    replica.connection.close();
  }
  if (replica.record.promotion === undefined) return;
  work.say(`the replica was ${promotionText(replica.record)}`);
  // A call to a source that is gone would delay the shutdown until the call's deadline.
  work.stop.addEventListener('abort', () => call.session.close());
  await watchFormerSource(sides, replica.record.promotion, state);
}

/**
 * Checks the former source for writes, often enough that no compaction hides one. A source that
 * does not answer counts as gone.
 */
async function watchFormerSource(
  sides: Sides,
  { revision, isForced }: Promotion,
  state: State,
): Promise<void> {
  const { clock, stop, say } = sides;
  let [from, hasGap] = [revision, false];
  while (!stop.aborted) {
    const late = await findWrites(sides, from).catch((error: Error) => error);
    if (stop.aborted) return;
    if (late instanceof Error) {
      const formerSource = isRefusedBySource(late) ? 'refuses' : 'gone';
      if (formerSource === 'refuses' && state.report.formerSource !== formerSource)
        say(`Warning: the former source runs, and cannot be checked for writes: ${late.message}`);
      state.report = { ...state.report, formerSource };
    } else {
      const first = late.writes[0]?.revision;
      const warning = state.report.latePutRevision ? undefined : lateWritesText(late, isForced);
      if (warning !== undefined) say(`Warning: ${warning}`);
      hasGap ||= late.isUnknown;
      from = late.revision;
      const formerSource = hasGap ? 'compacted' : 'runs';
      state.report = { ...(first && { latePutRevision: first }), ...state.report, formerSource };
    }
    await clock.after(formerSourceEveryMs, stop).catch(() => {});
  }
}
