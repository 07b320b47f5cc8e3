/**
 * The two clusters, or sides, that the `replica` commands talk to: the source, and the replica that
 * is a live copy of it. The simulation in test/sim/replica replaces both.
 */
import { deadlineOf, hashDeadlineOf, type Source } from '../backup/source/source.ts';
import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/text/error-text.ts';
import { CallError, hasEtcdError } from '../client/call-error.ts';
import type { Connection } from '../client/connection.ts';
import { currentRevision } from '../client/current-revision.ts';
import { exitCodes, Failure } from '../command-support/failure.ts';
import { Code } from '../proto/errors.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { HashKVResponse } from '../proto/generated/etcdserverpb.ts';
import type { ReplicaStateResponse } from '../proto/generated/etcdtspb.ts';
import type { PromotionInit, ReplicaRecord, StepInit } from '../proto/generated/replicapb.ts';
import { formatId } from '../proto/ids.ts';
import { sourceName } from '../proto/replica-text.ts';

export type Sides = {
  readonly source: Source;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly stop: AbortSignal;
  /** Prints a remark or a warning. */
  readonly say: (line: string) => void;
};

/**
 * A command cannot do what was asked. The reason is for programs, and the message says what to do.
 */
export class Refusal extends Failure {
  readonly reason: string;

  constructor(reason: string, message: string) {
    super(exitCodes.error, message);
    this.reason = reason;
  }
}

export function requireSource(record: ReplicaRecord, clusterId: string): void {
  if (clusterId === formatId(record.sourceId)) return;
  throw new Refusal(
    'OtherCluster',
    `cluster ${clusterId} answers at the source's endpoints, but this is a replica of ` +
      `${sourceName(record)}: correct the endpoints. If the source was restored, seed a new replica in an empty directory`,
  );
}

/** Connects to any member of the source, and returns its linearizable revision too. */
export async function reachSource({ source, replica }: Sides) {
  const { record, revision: replayed } = replica;
  const connection = await source.session.connect();
  try {
    // Both calls are sent at once. Status needs no quorum, so it reveals another cluster even if
    // that cluster is down.
    const reading = currentRevision(connection, source.answerMs);
    reading.catch(() => {});
    const { header } = await connection.call(methods.Maintenance.Status, {}, deadlineOf(source));
    requireSource(record, formatId(header?.clusterId ?? 0n));
    const revision = await reading;
    if (revision >= replayed || record.promotion !== undefined) return { connection, revision };
    throw new Refusal(
      'SourceBehind',
      `the source is at revision ${revision}, behind the replica's ${replayed}, so it was ` +
        'restored or started empty. To go on with the data of the replica, promote it with --force',
    );
  } catch (error) {
    connection.close();
    throw error;
  }
}

/** Names the side in the error of a call to it. Other errors stay as they are. */
export function failureAt(side: string, endpoints: readonly string[], error: unknown): unknown {
  const cause = error instanceof Failure ? error.cause : error;
  const isUnreached = error instanceof Failure && error.exitCode === exitCodes.badConnection;
  if (!(cause instanceof CallError) && !isUnreached) return error;
  const message = `the ${side} at ${endpoints.join(', ')}: ${messageOf(error)}`;
  return new Failure(exitCodes.badConnection, message, true, cause);
}

/**
 * Adds the error's hint to its message. A call that never got a connection reports only a timeout,
 * and the hint has the cause.
 */
export function withHint(error: unknown): string {
  const cause = error instanceof Failure ? error.cause : error;
  const hint = cause instanceof CallError ? cause.hint?.replaceAll('\n', '; ') : undefined;
  return hint === undefined ? messageOf(error) : `${messageOf(error)} (${hint})`;
}

/** Whether an etcd answers at the source's address, and refuses the credentials. */
export function isRefusedBySource(error: Error): boolean {
  const cause = error instanceof Failure ? error.cause : error;
  return (['AuthFailed', 'PermissionDenied', 'UserEmpty'] as const).some((name) =>
    hasEtcdError(cause, name),
  );
}

/** Throws the error again, with the source's name and endpoints. */
export async function failAtSource({ session }: Source, error: unknown): Promise<never> {
  throw failureAt('source', (await session.settings()).endpoints, error);
}

/** A large revision takes seconds to apply. */
const replayMsMin = 30_000;

/** A client of the replica, which remembers its last answer. */
export class Replica {
  readonly connection: Connection;
  readonly #times: Source;
  record!: ReplicaRecord;
  revision = 0;
  compactRevision = 0;
  storeBytes = 0;
  /** Whether the replica's password is given apart from the source's. */
  hasOwnLogin = false;

  /** With `serializable`, the replica's state is read even if it has no quorum. */
  static async open(connection: Connection, times: Source, serializable = false): Promise<Replica> {
    const replica = new Replica(connection, times);
    await replica.refresh(serializable).catch((error: unknown) => {
      throw error instanceof CallError && error.code === Code.unimplemented ? notAReplica() : error;
    });
    return replica;
  }

  private constructor(connection: Connection, times: Source) {
    this.connection = connection;
    this.#times = times;
  }

  get deadline(): number {
    return deadlineOf(this.#times);
  }

  /**
   * True once the replica has stopped following for good, or was promoted to an ordinary cluster.
   * It then replays nothing more.
   */
  get hasEnded(): boolean {
    return (this.record.promotion ?? this.record.stop) !== undefined;
  }

  refresh(serializable = false): Promise<void> {
    const { ReplicaState } = methods.Replica;
    return this.#take(this.connection.call(ReplicaState, { serializable }, this.deadline));
  }

  /** The leases whose TTL may not be the source's. Undefined if the member cannot tell. */
  async unsureLeases(): Promise<{ revision: number; ids: ReadonlySet<bigint> | undefined }> {
    const request = { unsureLeases: true };
    const answer = this.connection.call(methods.Replica.ReplicaState, request, this.deadline);
    await this.#take(answer);
    const { header, unsureLeases } = await answer;
    return { revision: header?.revision ?? 0, ids: unsureLeases && new Set(unsureLeases.ids) };
  }

  replay(steps: readonly StepInit[], isLarge = false): Promise<void> {
    const request = { sourceId: this.record.sourceId, steps };
    const deadline = this.deadline + (isLarge ? replayMsMin : 0);
    return this.#take(this.connection.call(methods.Replica.Replay, request, deadline));
  }

  promote(promotion: PromotionInit): Promise<void> {
    return this.#take(this.connection.call(methods.Replica.Promote, { promotion }, this.deadline));
  }

  hash(revision: number): Promise<HashKVResponse> {
    const deadline = hashDeadlineOf(this.#times, this.storeBytes);
    return this.connection.call(methods.Maintenance.HashKV, { revision }, deadline);
  }

  async #take(answer: Promise<ReplicaStateResponse>): Promise<void> {
    const { header, record, compactRevision, storeBytes } = await answer.catch(async (error) => {
      if (error instanceof CallError && error.isUnanswered) await this.connection.leave();
      throw error;
    });
    if (record === undefined) throw notAReplica();
    // Answers may overtake each other, and neither a stop nor a promotion is ever undone.
    if (stageOf(record) < stageOf(this.record)) return;
    this.record = record;
    this.revision = header?.revision ?? 0;
    this.compactRevision = compactRevision;
    this.storeBytes = storeBytes;
  }
}

function stageOf(record: ReplicaRecord | undefined): number {
  return record?.promotion ? 2 : Number(record?.stop !== undefined);
}

function notAReplica(): Refusal {
  const advice = 'correct --replica-endpoints, or make one with "etcd-ts replica seed"';
  return new Refusal(
    'NotAReplica',
    `the cluster at the replica's endpoints is no replica: ${advice}`,
  );
}
