import type { EventEmitter } from 'node:events';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { outageReasons } from '../../../base/reports/outage.ts';
import { messageOf } from '../../../base/text/error-text.ts';
import { OutageError } from '../../../proto/errors.ts';
import { AlarmType } from '../../../proto/generated/etcdserverpb.ts';
import { methodNotAllowed, send, type TextResponse } from './text-response.ts';

/** The member as the health endpoints see it. */
export interface HealthSource {
  readonly memberId: bigint;
  /** Reads the local state with root's rights; rejects if the read fails. */
  serializableRead(signal: AbortSignal): Promise<void>;
  /** Does the same after a read barrier, which needs the leader. */
  linearizableRead(signal: AbortSignal): Promise<void>;
  /** Rejects if the next write may end the member: its store has failed, or its volume is full. */
  checkWritable(): Promise<void>;
  isLearner(): boolean;
  hasLeader(): boolean;
  /** True during `--shutdown-delay`, and while the member sends its clients away to be removed. */
  isLeaving(): boolean;
  /** True while `--drain-when-unhealthy` sends clients to other members. */
  isDraining(): boolean;
  /**
   * With `--drain-when-unhealthy`, returns the reason if a linearizable read would only time out.
   */
  outage(): string | undefined;
  /**
   * True while this member's store is damaged and another member can serve. No flag changes this.
   */
  isSubstituted(): boolean;
  appliedIndex(): number;
  /** The alarms of the whole cluster. */
  alarms(): readonly { readonly memberId: bigint; readonly alarm: number }[];
}

/** Counts the outcomes of health checks; metrics/ exports them under etcd's names. */
export interface HealthObserver {
  health(ok: boolean): void;
  check(type: ProbeType, name: string, ok: boolean): void;
}

export type ProbeType = 'livez' | 'readyz';

export type HealthOptions = {
  readonly source: HealthSource;
  readonly observer: HealthObserver;
  /** The timeout of /health. As in etcd, the probes have no timeout of their own. */
  readonly timeoutMs: number;
  /** `--readyz-timeout`; 0 is none. */
  readonly readyzTimeoutMs: number;
  readonly clock: Clock;
  readonly log: Log;
};

type Check = {
  readonly name: string;
  /** `probe` is aborted when the client has left, or when a check gives up. */
  readonly run: (options: HealthOptions, probe: AbortController) => Promise<void> | void;
};

const serializableRead: Check = {
  name: 'serializable_read',
  run: ({ source }, { signal }) => source.serializableRead(signal),
};

/** Liveness never asks another member: restarting this one would not bring a quorum back. */
const checks: Readonly<Record<ProbeType, readonly Check[]>> = {
  livez: [serializableRead],
  readyz: [
    {
      // This checks only this member's alarm. etcd checks the whole cluster's alarms, which makes
      // every member unready when one is corrupt; see docs/reference/compatibility.md.
      name: 'data_corruption',
      run: ({ source }) => {
        for (const { memberId, alarm } of source.alarms()) {
          if (memberId === source.memberId && alarm === AlarmType.CORRUPT) {
            throw new Error('alarm activated: CORRUPT');
          }
        }
      },
    },
    serializableRead,
    {
      name: 'linearizable_read',
      run: readWithQuorum,
    },
    {
      name: 'non_learner',
      run: ({ source }) => {
        if (source.isLearner()) throw new Error('not supported for learner');
      },
    },
  ],
};

type Probe = { readonly type: ProbeType; readonly all: readonly Check[] };

/** The probes, by URL path. Each check also has a path of its own. */
const probes = new Map<string, Probe>(
  (['livez', 'readyz'] as const).flatMap((type) => [
    [`/${type}`, { type, all: checks[type] }] as const,
    ...checks[type].map((one) => [`/${type}/${one.name}`, { type, all: [one] }] as const),
  ]),
);

/**
 * This check is listed only while it fails, so that /readyz otherwise lists the same checks as
 * etcd's.
 */
const shutdown: Check = {
  name: 'shutdown',
  run: () => {
    throw new Error('the member is stopping');
  },
};

/**
 * Does a linearizable read, and gives up after `--readyz-timeout`, unless entries are still being
 * applied. A member that applies entries has a quorum and is only busy. Without this exception, all
 * members of an overloaded cluster would be unready at once.
 */
async function readWithQuorum(options: HealthOptions, probe: AbortController): Promise<void> {
  const { source, clock, readyzTimeoutMs } = options;
  // A damaged store fails this check, although the check `data_corruption` would fit better.
  // Startup probes include `data_corruption`, and a restart does not repair the store.
  const outage = source.isSubstituted() ? outageReasons.Damaged : source.outage();
  if (outage !== undefined) throw new OutageError(outage, 'refused');
  if (readyzTimeoutMs === 0) return await source.linearizableRead(probe.signal);
  let index = -1;
  let stuck: Error | undefined;
  const stopTimer = clock.every(readyzTimeoutMs / 2, () => {
    const before = index;
    index = source.appliedIndex();
    if (index !== before) return;
    stuck = new Error(`no quorum has answered within ${readyzTimeoutMs}ms`);
    probe.abort(stuck);
  });
  try {
    await source.linearizableRead(probe.signal);
  } catch (error) {
    throw stuck ?? error;
  } finally {
    stopTimer();
  }
}

export function registerHealth(app: FastifyInstance, options: HealthOptions): void {
  app.all('/health', async (request, reply) => {
    if (request.method !== 'GET') return methodNotAllowed(reply);
    const answer = await answerHealth(options, queryOf(request));
    return send(reply, answer);
  });
  for (const path of probes.keys()) {
    app.all(path, async (request, reply) => {
      if (request.method !== 'GET') return methodNotAllowed(reply);
      return send(reply, await answerProbe(options, path, queryOf(request), reply.raw));
    });
  }
}

/** Runs the checks of a path in `probes`, and gives them up when `client` closes. */
export async function answerProbe(
  options: HealthOptions,
  path: string,
  query: URLSearchParams,
  client: EventEmitter,
): Promise<TextResponse> {
  const { type, all } = probes.get(path) as Probe;
  const excluded = path === `/${type}` ? query.getAll('exclude') : [];
  const isLeaving = path === '/readyz' && options.source.isLeaving();
  const chosen = (isLeaving ? [shutdown, ...all] : all).filter(
    (check) => !excluded.includes(check.name),
  );
  const probe = new AbortController();
  const cancel = (): void => probe.abort(new Error('context canceled'));
  client.on('close', cancel);
  const answer = await runChecks(options, type, chosen, probe, query.has('verbose'));
  client.off('close', cancel);
  if (answer.status !== 200) options.log.error('Health check error', { path });
  return answer;
}

async function runChecks(
  options: HealthOptions,
  type: ProbeType,
  chosen: readonly Check[],
  probe: AbortController,
  verbose: boolean,
): Promise<TextResponse> {
  let report = '';
  let ok = true;
  for (const check of chosen) {
    const failure = await failureOf(check, options, probe);
    options.observer.check(type, check.name, failure === undefined);
    if (failure !== undefined) ok = false;
    report +=
      failure === undefined ? `[+]${check.name} ok\n` : `[-]${check.name} failed: ${failure}\n`;
  }
  if (!ok) return { status: 503, body: `${report}\n`, nosniff: true };
  return { status: 200, body: verbose ? `${report}ok\n` : 'ok\n', nosniff: true };
}

async function failureOf(
  check: Check,
  options: HealthOptions,
  probe: AbortController,
): Promise<string | undefined> {
  try {
    await check.run(options, probe);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** Returns why the member is unhealthy, or undefined. Used by `/health` and the status page. */
export async function healthProblem(
  options: HealthOptions,
  query: URLSearchParams,
): Promise<string | undefined> {
  const serializable = query.get('serializable') === 'true';
  return (
    alarmReason(options.source, query.getAll('exclude')) ??
    (!serializable && !options.source.hasLeader() ? 'RAFT NO LEADER' : undefined) ??
    // Liveness probes ask for `serializable`. Damage must not fail them: a restart repairs nothing.
    (!serializable && options.source.isSubstituted() ? 'STORE DAMAGED' : undefined) ??
    (await storeReason(options, serializable))
  );
}

async function answerHealth(options: HealthOptions, query: URLSearchParams): Promise<TextResponse> {
  const reason = await healthProblem(options, query);
  options.observer.health(reason === undefined);
  if (reason === undefined) {
    return { status: 200, body: '{"health":"true","reason":""}', nosniff: false };
  }
  options.log.warn('/health error', { reason, 'status-code': 503 });
  const body = `${JSON.stringify({ health: 'false', reason })}\n`;
  return { status: 503, body, nosniff: true };
}

function alarmReason(source: HealthSource, excluded: readonly string[]): string | undefined {
  for (const { alarm } of source.alarms()) {
    const name = alarmName(alarm);
    if (!excluded.includes(name)) return `ALARM ${name}`;
  }
  return undefined;
}

function alarmName(alarm: number): string {
  if (alarm === AlarmType.NOSPACE) return 'NOSPACE';
  return alarm === AlarmType.CORRUPT ? 'CORRUPT' : 'UNKNOWN';
}

async function storeReason(
  { source, clock, timeoutMs }: HealthOptions,
  serializable: boolean,
): Promise<string | undefined> {
  const deadline = new AbortController();
  const done = new AbortController();
  const late = new Error('context deadline exceeded');
  const timer = clock.after(timeoutMs, done.signal).then(
    () => {
      deadline.abort(late);
      throw late;
    },
    () => {},
  );
  const read = serializable
    ? source.serializableRead(deadline.signal)
    : source.linearizableRead(deadline.signal);
  const writeReason = () =>
    source.checkWritable().then(
      () => undefined,
      (error: unknown) => `STORAGE ERROR:${messageOf(error)}`,
    );
  try {
    return await Promise.race([read.then(writeReason), timer.then(() => undefined)]);
  } catch (error) {
    return `RANGE ERROR:${messageOf(error)}`;
  } finally {
    done.abort();
  }
}

function queryOf(request: FastifyRequest): URLSearchParams {
  return new URL(request.url, 'http://localhost').searchParams;
}
