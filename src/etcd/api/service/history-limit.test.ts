/** The limit on history with many tenants. prefix-guard.test.ts has the case of one that churns. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { QuotaMember, quota } from '../../../../test/support/member/quota-member.ts';

const backendBytes = 50_000_000;
/** Larger than a renewal. */
const objectBytes = 10_000;

/** Tenants `0/`, `1/` and so on, and `light/`, in a store that grows with each put. */
class SharedStore extends QuotaMember {
  static async of(tenants: number): Promise<SharedStore> {
    const store = new SharedStore(backendBytes);
    const prefixes = [...Array.from({ length: tenants }, (_, i) => `${i}/`), 'light/'];
    await store.declare(...prefixes.map((prefix) => quota(prefix, backendBytes)));
    return store;
  }

  set share(share: number) {
    this.sizeBytes = share * backendBytes;
  }

  get share(): number {
    return this.sizeBytes / backendBytes;
  }

  /** Returns false if the put is refused for the history, and fails on any other error. */
  async write(key: string, bytes: number): Promise<boolean> {
    const outcome = await this.put(key, bytes);
    if (outcome === 'ok') this.sizeBytes += bytes;
    else assert.match(outcome, / of history in a nearly full store/);
    return outcome === 'ok';
  }

  /** Gives each of the first tenants its part of `share` of the backend quota as history. */
  age(tenants: number, share: number): void {
    for (let i = 0; i < tenants; i++) {
      this.force(`${i}/hot`, Math.floor((share * backendBytes) / tenants));
      this.force(`${i}/hot`, objectBytes);
    }
  }

  /** The tenants rewrite one object each, in turns, until all are refused. */
  async churn(tenants: readonly number[], bytes = objectBytes): Promise<void> {
    for (let isTaken = true; isTaken; ) {
      isTaken = false;
      for (const i of tenants) if (await this.write(`${i}/hot`, bytes)) isTaken = true;
    }
  }

  async assertLightIsUnhurt(): Promise<void> {
    for (const key of ['a', 'b', 'c']) assert.ok(await this.write(`light/${key}`, objectBytes));
    assert.ok(await this.write('light/leader', 500));
    assert.equal((await this.usageOf('light/')).refusals, 0);
  }

  get limited(): number {
    return this.quotas.report().filter(({ isHistoryLimited }) => isHistoryLimited).length;
  }
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

for (const [tenants, shareMax] of [
  [5, 0.87],
  [50, 0.9],
  [999, 0.93],
] as const) {
  test(`${tenants} tenants that churn equally are stopped, and keep their renewals`, async () => {
    const store = await SharedStore.of(tenants);
    for (let i = 0; i < 4; i++) await store.write('light/leader', 500);
    store.age(tenants, 0.84);
    store.share = 0.84;
    await store.churn(upTo(tenants));
    assert.ok(store.share > 0.85 && store.share < shareMax, `${store.share}`);
    assert.equal(store.limited, tenants);
    assert.ok(await store.write('0/leader', 500));
    await store.assertLightIsUnhurt();
    await store.compact();
    assert.equal(store.limited, 0);
  });
}

test('tenants that begin to churn one after another do not fill the store', async () => {
  const store = await SharedStore.of(200);
  store.age(1, 0.25);
  store.share = 0.85;
  for (const i of upTo(200)) await store.churn([i], 5_000);
  assert.ok(store.share > 0.9 && store.share < 0.99, `${store.share}`);
  await store.assertLightIsUnhurt();
});

test('the renewals of limited tenants end before they bring the limit on the others', async () => {
  const store = await SharedStore.of(999);
  store.age(5, 0.8);
  store.force('light/old', 50_000);
  store.force('light/old', 1);
  store.share = 0.9;
  assert.ok(await store.write('0/leader', 500));
  store.share = 0.91;
  assert.equal(await store.write('0/leader', 500), false);
  await store.assertLightIsUnhurt();
});

test('a tenant whose values take twice their size is stopped, also beside one that only warns', async () => {
  const store = new SharedStore(backendBytes);
  await store.declare(quota('0/', backendBytes), { ...quota('light/', 1e6), mode: 'Warn' });
  // Its live keys take most of the store, so its history never reaches a quarter.
  for (let i = 0; i < (0.8 * backendBytes) / 4_096; i++) store.force(`0/${i}`, 2_100);
  store.share = 0.8;
  while (store.share < 1 && (await store.write('0/0', 2_100))) store.sizeBytes += 4_096 - 2_100;
  assert.ok(store.share < 0.95, `the store is at ${store.share}`);
  await store.assertLightIsUnhurt();
});

test('no tenant is limited in a store that is full of live data or of undeclared keys', async () => {
  for (const keyOf of [(i: number) => `${i}/live`, () => 'undeclared']) {
    const store = await SharedStore.of(50);
    store.age(50, 0.2);
    for (const i of upTo(50)) store.force(keyOf(i), 0.015 * backendBytes);
    store.share = 0.98;
    for (const i of upTo(50)) assert.ok(await store.write(`${i}/hot`, objectBytes));
    assert.equal(store.limited, 0);
  }
});

test('no tenant is limited far from the quota, or after a store was nearly full for a moment', async () => {
  const store = await SharedStore.of(50);
  store.age(50, 0.5);
  const limited = [0.5, 0.86, 0.8, 0.95, 0.8].map((share) => {
    store.share = share;
    return store.limited;
  });
  assert.deepEqual(limited, [0, 0, 0, 50, 0]);
  assert.ok(await store.write('0/hot', objectBytes));
});

test('tenants that are not counted yet do not fill a nearly full store together', async () => {
  const store = await SharedStore.of(200);
  const quotas = upTo(200).map((i) => quota(`${i}/`, backendBytes));
  await store.declare();
  store.machine.state.store.advanceScan = () => {};
  store.quotas.declare(quotas);
  store.share = 0.86;
  let taken = 0;
  for (const i of upTo(200)) while ((await store.put(`${i}/hot`, 5_000)) === 'ok') taken += 5_000;
  assert.equal(taken, 0.02 * backendBytes);
});
