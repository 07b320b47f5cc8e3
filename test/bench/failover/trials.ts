import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { SecuredClient } from '../../support/network/secured-client.ts';
import { until } from '../../support/until.ts';
import { prepareCut } from './cut.ts';
import type { Subject } from './subjects.ts';
import { WriteGap } from './write-gap.ts';

export type Fault = {
  readonly kind: 'kill' | 'stop' | 'freeze' | 'cut' | 'none';
  /** Members end with `etcd-ts up`, so an absent operator is a frozen one. */
  readonly freezesOperator?: true;
};

/** A trial goes on for this long after the next leader's first write, to see a second pause. */
const afterMs = 200;
/** Members take a silence below the election timeout for a pause, and allow for it the next time. */
const silenceMsMin = 1_100;
/** `up` delays the restart of a process that ran for less than ten seconds. */
const lifeMsMin = 10_100;
/** The operator fails over at most five times a minute. */
const failoverPauseMs = 12_100;
const heartbeatMs = 100;

/** Hurts one cluster's leader again and again, under a steady flow of writes. */
export class Trials {
  readonly #subject: Subject;
  readonly #clients: readonly EtcdClient[];
  readonly #gap = new WriteGap();
  /** When each member's process was last ended. */
  readonly #endedMs: number[];
  #failedOverMs = Number.NEGATIVE_INFINITY;

  constructor(subject: Subject) {
    this.#subject = subject;
    const { endpoints, files } = subject;
    const scheme = files === undefined ? 'http' : 'https';
    this.#clients = endpoints.map(
      (at) => new SecuredClient(`${scheme}://${at}`, 2_000, () => files),
    );
    this.#endedMs = endpoints.map(() => Number.NEGATIVE_INFINITY);
  }

  /** Returns the longest time without a successful write. */
  async run({ kind, freezesOperator }: Fault): Promise<number> {
    const [subject, gap] = [this.#subject, this.#gap];
    const isEnd = kind === 'kill' || kind === 'stop';
    const needsCall = kind === 'kill' && subject.operatorPid !== undefined && !freezesOperator;
    await this.#connect();
    if (needsCall) await sleepUntil(this.#failedOverMs + failoverPauseMs);
    if (isEnd) await this.#leadByOldest();
    const { endpoint, term } = await until('the members agree on a leader', () => this.#leader());
    const pid = await until('the leader has a process', () => subject.pidAt(endpoint));
    const link = kind === 'cut' ? prepareCut(pid) : undefined;
    const frozen = [freezesOperator && subject.operatorPid, kind === 'freeze' && pid].filter(
      (one) => typeof one === 'number',
    );
    // The fault must not keep step with the members' ticks.
    await sleep(heartbeatMs * (0.5 + Math.random()));
    const hurtMs = performance.now();
    if (needsCall) this.#failedOverMs = hurtMs;
    if (isEnd) this.#endedMs[subject.endpoints.indexOf(endpoint)] = hurtMs;
    for (const one of frozen) process.kill(one, 'SIGSTOP');
    if (kind === 'kill') process.kill(pid, 'SIGKILL');
    if (kind === 'stop') process.kill(pid, 'SIGTERM');
    link?.cut();
    if (kind !== 'stop' && kind !== 'none') gap.drop(endpoint);
    try {
      if (kind !== 'none') await until('the next leader writes', () => gap.term > term);
      await sleep(afterMs);
      const longestMs = await gap.longestGapMs(hurtMs);
      if (kind === 'freeze' || kind === 'cut') await sleepUntil(hurtMs + silenceMsMin);
      return longestMs;
    } finally {
      for (const one of frozen) process.kill(one, 'SIGCONT');
      link?.heal();
      if (isEnd) {
        gap.drop(endpoint);
        await until('the process is gone', () => !existsSync(`/proc/${pid}`));
        await subject.restart?.(endpoint);
      }
    }
  }

  close(): void {
    this.#gap.stop();
    for (const client of this.#clients) client.close();
  }

  /** Waits until every member is back and writes. A restarted one needs a new login. */
  async #connect(): Promise<void> {
    const { endpoints, files } = this.#subject;
    const read = (path = ''): Buffer => readFileSync(path);
    const tls = files && { ca: read(files.cacert), cert: read(files.cert), key: read(files.key) };
    // A deposed leader that does not know it yet would keep a put until its deadline.
    await until('the members agree on a leader', () => this.#leader(), { pauseMs: 50 });
    for (const [at, endpoint] of endpoints.entries()) {
      const client = this.#clients[at] as EtcdClient;
      await until(`${endpoint} writes`, () => client.put('gap', ''), { pauseMs: 50 });
      this.#gap.add(endpoint, { tls, token: client.token });
    }
    await this.#gap.flows();
  }

  /** Makes the oldest process the leader, so that the members are ended in turn. */
  async #leadByOldest(): Promise<void> {
    const { endpoints, operatorPid } = this.#subject;
    const endedMs = Math.min(...this.#endedMs);
    const oldest = this.#endedMs.indexOf(endedMs);
    await until('the oldest process leads', async () => {
      const at = endpoints.indexOf((await this.#leader())?.endpoint ?? '');
      if (at === oldest) return true;
      const status = await this.#clients[oldest]?.status();
      await this.#clients[at]?.moveLeader(status?.header?.memberId ?? 0n);
      return false;
    });
    if (operatorPid !== undefined) await sleepUntil(endedMs + lifeMsMin);
    await this.#gap.flows();
  }

  async #leader(): Promise<{ endpoint: string; term: number } | undefined> {
    const statuses = await Promise.all(this.#clients.map((client) => client.status()));
    const at = statuses.findIndex(({ header }) =>
      statuses.every(({ leader }) => leader === header?.memberId),
    );
    const endpoint = this.#subject.endpoints[at];
    return endpoint === undefined ? undefined : { endpoint, term: statuses[at]?.raftTerm ?? 0 };
  }
}

function sleepUntil(atMs: number): Promise<void> {
  return sleep(Math.max(0, atMs - performance.now()));
}
