/** A small control plane's traffic: the rate at which most clusters spend their lives. */
import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { utf8Bytes } from '../../../src/base/bytes.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  decodeTxnResponse,
  encodeTxnRequest,
  type TxnRequestInit,
  type WatchResponse,
} from '../../../src/proto/generated/etcdserverpb.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { until } from '../../support/until.ts';
import { txnPath, valueAt } from '../keyspace.ts';
import { atRate } from '../load/at-rate.ts';
import { Latencies } from '../load/latencies.ts';
import { measureUse } from '../measure.ts';
import type { Figures, Scale, Scenario } from '../scenario.ts';
import type { Target } from '../target.ts';

const objects = 5_000;
const kinds = 40;
/** And as many gets. */
const updatesPerSecond = 50;
/** A pair measures for as long as this many loads of other rows. */
const loads = 15;

const keyOf = (object: number): Uint8Array =>
  utf8Bytes(`/registry/kind-${object % kinds}/namespace-${object % 97}/object-${object}`);

/**
 * Runs from the servers' start until their end, also while the other side is measured. A member
 * that is left idle for some seconds would give up memory that it needs under this load.
 */
class SteadyLoad {
  latencies = new Latencies();
  updates = 0;
  events = 0;
  readonly failures: string[] = [];
  readonly #clients: readonly EtcdClient[];
  readonly #random: Random;

  constructor(target: Target, seed: number) {
    this.#clients = target.members.map(({ endpoint }) => target.mutualClient(endpoint));
    this.#random = seededRandom(seed);
  }

  async fill(): Promise<void> {
    for (let first = 0; first < objects; first += 100) {
      const success = Array.from({ length: 100 }, (_, i) => this.#put(keyOf(first + i)));
      await this.#txn(0, { success });
    }
  }

  async watchAll(): Promise<void> {
    let created = 0;
    const stream = this.#client(0).watch();
    stream.on('error', (error) => this.failures.push(String(error)));
    stream.on('data', (response: WatchResponse) => {
      created += Number(response.created);
      this.events += response.events.length;
    });
    for (let kind = 0; kind < kinds; kind += 1) {
      const [key, rangeEnd] = [`/registry/kind-${kind}/`, `/registry/kind-${kind}0`];
      stream.write({
        createRequest: { key: utf8Bytes(key), rangeEnd: utf8Bytes(rangeEnd), prevKv: true },
      });
    }
    await until('the watches are created', () => created === kinds);
  }

  /** Every other call is an update. */
  async run(isOver: () => boolean): Promise<void> {
    await atRate(2 * updatesPerSecond, isOver, (dueMs, call) => {
      const key = keyOf(this.#random.below(objects));
      const sent =
        call % 2 === 0 ? this.#update(call, key, dueMs) : this.#client(call).range({ key });
      return sent.catch((error: unknown) => this.failures.push(String(error)));
    });
  }

  async #update(call: number, key: Uint8Array, dueMs: number): Promise<void> {
    const { GREATER: result } = Compare_CompareResult;
    const compare = [{ key, result, target: Compare_CompareTarget.MOD, modRevision: 0 }];
    assert.ok((await this.#txn(call, { compare, success: [this.#put(key)] })).succeeded);
    this.latencies.add(performance.now() - dueMs);
    this.updates += 1;
  }

  #put(key: Uint8Array) {
    const value = valueAt(this.#random.below(2 ** 30), 500 + this.#random.below(3_500));
    return { requestPut: { key, value } };
  }

  #txn(call: number, request: TxnRequestInit) {
    return this.#client(call).call(txnPath, encodeTxnRequest(request), decodeTxnResponse);
  }

  #client(call: number): EtcdClient {
    return this.#clients[call % this.#clients.length] as EtcdClient;
  }
}

const running = new WeakMap<Target, SteadyLoad>();

async function start(target: Target, scale: Scale): Promise<void> {
  const load = new SteadyLoad(target, scale.seed);
  await load.fill();
  await load.watchAll();
  running.set(target, load);
  void load.run(() => target.members.some((member) => !member.isRunning));
}

async function run(target: Target, scale: Scale): Promise<Figures> {
  const load = running.get(target) as SteadyLoad;
  const latencies = new Latencies();
  load.latencies = latencies;
  const use = await measureUse(target, () => setTimeout(loads * scale.seconds * 1_000));
  const [p50Ms, p99Ms] = [latencies.percentile(0.5), latencies.percentile(0.99)];
  const { updates } = load;
  assert.deepEqual(load.failures, []);
  await until('the watches have every update', () => load.events >= updates, { limitMs: 15_000 });
  return { ...use, p50Ms, p99Ms };
}

export const steadyScenario: Scenario = {
  name: 'steady',
  title: 'Three members: 50 updates and 50 gets a second',
  table: 'steady',
  server: { members: 3, isMutual: true, fill: start },
  goals: [
    { figure: 'anonMib', max: 1 },
    { figure: 'millicores', max: 1 },
    { figure: 'p99Ms', max: 1.5 },
  ],
  run,
};
