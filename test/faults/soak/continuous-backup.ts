/** The encrypted stream of a soak, into a folder. */
import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { HashKVResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import type { ProductionCluster } from './production-cluster.ts';

export class ContinuousBackup {
  readonly #cluster: ProductionCluster;
  readonly #place: string;
  readonly #keyFile: string;
  #stream: RunningCommand | undefined;

  constructor(cluster: ProductionCluster) {
    this.#cluster = cluster;
    this.#place = join(cluster.folder, 'backups/');
    this.#keyFile = join(cluster.folder, 'backup.key');
  }

  async start(): Promise<void> {
    const identity = await generateIdentity();
    writeFileSync(this.#keyFile, identity);
    const encryption = `--encrypt-to=${await identityToRecipient(identity)}`;
    this.#stream = this.#backup('stream', this.#place, encryption, ...this.#cluster.rootFlags);
    await this.#stream.waitFor('.snapshot');
  }

  /** Restores the first snapshot with every change since, and compares its history with `live`. */
  async assertRestores(live: HashKVResponse): Promise<void> {
    const [cluster, stream] = [this.#cluster, this.#stream];
    assert.ok(stream !== undefined);
    const revision = live.header?.revision ?? 0;
    await until('the stream has stored every change', () => {
      const isLast = (name: string): boolean => new RegExp(`-0*${revision}\\.`).test(name);
      assert.ok(readdirSync(this.#place).some(isLast), stream.output);
      return true;
    });
    assert.equal(await stream.stop(), 0, stream.output);
    const snapshots = readdirSync(this.#place).filter((name) => name.endsWith('.snapshot.zst.age'));
    assert.equal(snapshots.length, 1, `the stream started over: ${stream.output}`);
    const member = await cluster.newMember('restored');
    const restore = this.#backup(
      'restore',
      this.#place,
      '--bump-revision=0',
      `--identity-file=${this.#keyFile}`,
      `--data-dir=${member.config.dataDir}`,
      `--name=${member.name}`,
      `--initial-cluster=${member.name}=${member.peerUrl}`,
      `--initial-advertise-peer-urls=${member.peerUrl}`,
    );
    assert.equal(await restore.ended(), 0, restore.output);
    try {
      await cluster.startMember(member, [member]);
      if (live.compactRevision > 0) {
        await cluster.ask(member, methods.KV.Compact, { revision: live.compactRevision });
      }
      const { header, hash } = await cluster.ask(member, methods.Maintenance.HashKV, {});
      const [found, expected] = [`${hash} at ${header?.revision}`, `${live.hash} at ${revision}`];
      assert.equal(found, expected, `the backup's hash is ${found}, the cluster's ${expected}`);
    } finally {
      await member.kill('SIGKILL');
    }
  }

  async close(): Promise<void> {
    await this.#stream?.[Symbol.asyncDispose]();
  }

  #backup(...args: readonly string[]): RunningCommand {
    return new RunningCommand(this.#cluster.launcher, ['backup', ...args]);
  }
}
