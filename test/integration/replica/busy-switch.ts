/** The guide's switch, under an application that holds many leases and a lock while others expire. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { LeaseKeepAliveResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { peerProgram } from '../../support/processes/peers.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import { openFrontDoor } from './front-door.ts';
import {
  appLogin,
  caughtUp,
  forAll,
  grantLeases,
  outputOf,
  RootClient,
  runReplica,
  type Site,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const { KV, Lease } = methods;
const lockTtlSeconds = 60;
const renewalsPerSecond = 500;
/** About 60 short leases live at a time, and ten expire each second. */
const shortLeaseEveryMs = 100;
const putsPerTxn = 100;

export async function switchWhileBusy(t: TestContext, leaseCount: number) {
  const without = { leases: 'the application grants its own' };
  const source = await startSource(t, { kind: 'etcd', without });
  const held = await holdLeases(source, leaseCount);
  const door = await openFrontDoor(t, source);
  const application = new Application(t, new RootClient(door.endpoint, undefined, source.security));
  application.start(held);
  const asApp = source.flags({ urls: `https://${door.endpoint}`, login: appLogin });
  const lock = [...asApp, '--dial-timeout=30s', 'lock', `--ttl=${lockTtlSeconds}`, 'app/lock'];
  const holder = new RunningCommand(peerProgram('etcdctl'), lock);
  t.after(() => holder[Symbol.asyncDispose]());
  await holder.waitFor('app/lock/');
  const locks = await source.keysUnder('app/lock');
  const replica = await startReplica(t, source);
  const sites = { source, replica };
  startFollower(t, sites);
  await caughtUp(sites);
  await until('an expiry', async () => (await source.keysUnder('app/short/0')).length === 0);

  const shortBefore = application.shortLeases;
  outputOf(await runReplica(sites, 'check'));
  const before = await source.calls();
  door.cut();
  const promoting = runReplica(sites, 'promote');
  const cutRevision = await source.revision();
  outputOf(await promoting);
  const resuming = application.nextPauseMs();
  door.pointAt(replica);
  const pauseMs = await resuming;

  const calls = new Map(
    [...(await source.calls())].map(([name, count]) => [name, count - (before.get(name) ?? 0)]),
  );
  assert.ok((await source.revision()) > cutRevision, 'no lease expired in the pause');
  const newLeases = application.shortLeases - shortBefore;
  return { ...sites, application, held, holder, locks, pauseMs, calls, newLeases };
}

/** Grants leases with a key each. */
async function holdLeases(source: Site, count: number): Promise<readonly bigint[]> {
  const ids = await grantLeases(source, count);
  const starts = Array.from({ length: Math.ceil(count / putsPerTxn) }, (_, i) => i * putsPerTxn);
  await forAll(starts, (at) => {
    const success = ids
      .slice(at, at + putsPerTxn)
      .map((lease) => ({ requestPut: { key: utf8Bytes(`app/held/${lease}`), lease } }));
    return source.client().ask(KV.Txn, { success });
  });
  return ids;
}

/** It knows only the front door, and repeats whatever fails there. */
class Application {
  /** The keys under `app/written` whose puts were acknowledged. */
  readonly written: string[] = [];
  readonly renewals = { kept: 0, lost: 0 };
  shortLeases = 0;
  readonly #client: RootClient;
  #lastWriteMs = 0;
  #onWrite = (_pauseMs: number): void => {};
  #isStopping = false;

  constructor(t: TestContext, client: RootClient) {
    this.#client = client;
    t.after(() => {
      this.#isStopping = true;
      client.close();
    });
  }

  start(held: readonly bigint[]): void {
    void this.#repeat(10, (turn) => this.#write(`app/written/${turn}`));
    void this.#repeat(shortLeaseEveryMs, async (turn) => {
      const { ID: lease } = await this.#client.ask(Lease.LeaseGrant, { TTL: 2 + (turn % 9) });
      this.shortLeases += 1;
      await this.#client.ask(KV.Put, { key: utf8Bytes(`app/short/${turn}/key`), lease });
    });
    let next = 0;
    void this.#repeat(100, () => this.#renew(() => held[next++ % held.length] ?? 0n));
  }

  /** The time from the last acknowledged write to the next. */
  async nextPauseMs(): Promise<number> {
    let pauseMs: number | undefined;
    this.#onWrite = (ms) => (pauseMs ??= ms);
    return await until('a write', () => pauseMs);
  }

  async #repeat(pauseMs: number, work: (turn: number) => Promise<void>): Promise<void> {
    for (let turn = 0; !this.#isStopping; turn += 1) {
      await work(turn).catch(() => {});
      await sleep(pauseMs);
    }
  }

  async #write(key: string): Promise<void> {
    await this.#client.put(key, 'value');
    const nowMs = performance.now();
    this.written.push(key);
    this.#onWrite(nowMs - this.#lastWriteMs);
    this.#lastWriteMs = nowMs;
  }

  /** Renews the leases in turn, until the stream breaks. */
  async #renew(nextLease: () => bigint): Promise<void> {
    const stream = this.#client.keepAlive();
    let isBroken = false;
    stream.on('error', () => (isBroken = true));
    stream.on('data', ({ TTL }: LeaseKeepAliveResponse) => {
      this.renewals[TTL > 0 ? 'kept' : 'lost'] += 1;
    });
    for (; !isBroken && !this.#isStopping; await sleep(100))
      for (let i = 0; i < renewalsPerSecond / 10; i += 1) stream.write({ ID: nextLease() });
  }
}
