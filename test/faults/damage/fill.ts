/** Writes the same keys, leases and users in every run, so that a seed finds the same record. */
import assert from 'node:assert/strict';
import { prefixEnd } from '../../../src/base/bytes.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Permission_Type } from '../../../src/proto/generated/authpb.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { pick } from '../../sim/operator/draw.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { call, inGroups, shuffled } from './calls.ts';
import { bytesOf, type Change, keys, leases, teams, users, Written } from './written.ts';

const { Auth, KV, Lease } = methods;

/**
 * `nextStage` keeps a copy of the store, and gives the client to go on with. Keys, leases, users
 * and roles all change after the first stage, so that their pages have earlier versions.
 */
export async function fill(nextStage: () => Promise<EtcdClient>): Promise<Written> {
  const filler = new Filler(await nextStage());
  await filler.addAccess(0, 0.8);
  await filler.change(0.9);
  await filler.change(0.3);
  const compacted = filler.written.revision;
  await filler.change(0.3);

  filler.client = await nextStage();
  await filler.addAccess(0.8, 0.9);
  await call(filler.client, KV.Compact, { revision: compacted, physical: true });
  filler.written.compacted = compacted;
  await filler.change(0.3);

  filler.client = await nextStage();
  await filler.addAccess(0.9, 1);
  await filler.change(0.05);
  await call(filler.client, Auth.AuthEnable, {});
  return filler.written;
}

class Filler {
  readonly written = new Written();
  readonly #random = seededRandom(1);
  client: EtcdClient;
  #granted: readonly { readonly ID: bigint }[] = [];

  constructor(client: EtcdClient) {
    this.client = client;
  }

  /** Adds that part of the rights, users and leases. */
  async addAccess(from: number, to: number): Promise<void> {
    const { client } = this;
    const part = <T>(all: readonly T[]): T[] => all.slice(from * all.length, to * all.length);
    if (from === 0) {
      for (const name of ['root', ...teams]) await call(client, Auth.RoleAdd, { name });
      await call(client, Auth.UserAdd, { name: 'root', password: 'root' });
      await call(client, Auth.UserGrantRole, { user: 'root', role: 'root' });
    }
    for (const name of part(teams)) {
      const key = bytesOf(`/${name}/`);
      const perm = { permType: Permission_Type.READ, key, rangeEnd: prefixEnd(key) };
      await call(client, Auth.RoleGrantPermission, { name, perm });
    }
    for (const { name, password, team } of part(users)) {
      await call(client, Auth.UserAdd, { name, password });
      await call(client, Auth.UserGrantRole, { user: name, role: team });
    }
    for (const lease of part(leases)) await call(client, Lease.LeaseGrant, lease);
    this.#granted = [...this.#granted, ...part(leases)];
  }

  /** Changes that share of the keys, in random order. */
  async change(share: number): Promise<void> {
    const chosen = shuffled(this.#random, keys).slice(0, share * keys.length);
    for (const group of inGroups(chosen, 20)) {
      const changes = group.map((key) => this.#changeOf(key));
      const { succeeded } = await call(this.client, KV.Txn, this.written.compareAndPut(changes));
      assert.ok(succeeded, 'a key has changed by itself');
      this.written.apply(changes);
    }
  }

  #changeOf(key: string): Change {
    const random = this.#random;
    if (this.written.at(key) !== undefined && random.below(8) === 0) return { key };
    const bytes = random.below(200) === 0 ? 3_000 + random.below(30_000) : 20 + random.below(300);
    const value = ''.padEnd(bytes, `${random.below(2 ** 32).toString(36)} `);
    return { key, value, lease: random.below(10) === 0 ? pick(random, this.#granted).ID : 0n };
  }
}
