/** A cluster with TLS and users that is filled once, and put back for each trial. */
import assert from 'node:assert/strict';
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { credentials } from '@grpc/grpc-js';
import { EtcdClient } from '../../support/etcd-client.ts';
import { CertificateAuthority } from '../../support/network/certificates.ts';
import { MemberProcess, type ServerKind } from '../../support/processes/member-process.ts';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { type Expected, smallBucketsOf } from './answers.ts';
import { Store } from './damages.ts';
import { fill } from './fill.ts';

const flags = ['--bcrypt-cost=4', '--heartbeat-interval=50', '--election-timeout=500'];
/** An election would fail a write of the filling, so the short timeout holds only afterwards. */
const whileFilling = '--election-timeout=2000';

const certificates = mkdtempSync(join(tmpdir(), 'damage-certificates-'));
process.on('exit', () => rmSync(certificates, { recursive: true, force: true }));
const authority = new CertificateAuthority(certificates);
const server = authority.issue('server', 'server', ['localhost', '127.0.0.1']);
/** A certificate's common name is the user of a call without a token. */
const callers = {
  root: authority.issue('root', 'root', []),
  anonymous: authority.issue('anonymous', '', []),
};

export class FilledCluster {
  readonly cluster: ProcessCluster;
  /** The first member's store at earlier times, newest first. */
  readonly earlier: readonly Store[];
  readonly #expected: Expected;
  readonly #restorers: readonly (() => void)[];
  readonly #first: MemberProcess;
  readonly #clients: EtcdClient[] = [];

  static async make(kind: ServerKind, size: number): Promise<FilledCluster> {
    const tls = { caFile: authority.file, server, client: callers.root };
    const cluster = await ProcessCluster.start({
      kind,
      size,
      tls,
      flags: [...flags, whileFilling],
    });
    try {
      const earlier: Store[] = [];
      let stage = 0;
      const written = await fill(async () => {
        if (stage++ > 0) {
          await stopAll(cluster);
          earlier.unshift(new Store(cluster.member(0)));
          await Promise.all(cluster.members.map((member) => cluster.restart(member)));
        }
        return cluster.client(await cluster.leader());
      });
      await cluster.assertSameState();
      const client = cluster.client(await cluster.leader());
      const buckets = smallBucketsOf(await client.snapshot());
      const { hash } = await client.hashKv(written.revision);
      await stopAll(cluster);
      const expected = { written, buckets, hash, filledRevision: written.revision };
      return new FilledCluster(cluster, earlier, expected);
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  private constructor(cluster: ProcessCluster, earlier: readonly Store[], expected: Expected) {
    this.cluster = cluster;
    this.earlier = earlier;
    this.#expected = expected;
    this.#restorers = cluster.members.map(({ config }) => keep(config.dataDir));
    for (const [i, { config }] of cluster.members.entries()) {
      const short = config.flags.filter((flag) => flag !== whileFilling);
      cluster.members[i] = new MemberProcess({ ...config, flags: short });
    }
    this.#first = cluster.member(0);
  }

  /** Leaves all members stopped, with their data as it was filled. The first gets more flags. */
  async reset(moreFlags: readonly string[] = []): Promise<Expected> {
    await this.kill();
    for (const restore of this.#restorers) restore();
    for (const { config } of this.cluster.members) rmSync(config.logPath, { force: true });
    const { config } = this.#first;
    const all = [...config.flags, ...moreFlags];
    this.cluster.members[0] = new MemberProcess({ ...config, flags: all });
    return { ...this.#expected, written: this.#expected.written.copy() };
  }

  /** A new connection, which lasts until `kill`. */
  connect(member: MemberProcess, caller: keyof typeof callers, timeoutMs?: number): EtcdClient {
    const { key, cert } = callers[caller];
    const [ca, ...own] = [authority.file, key, cert].map((path) => readFileSync(path));
    const client = new EtcdClient(member.endpoint, timeoutMs, credentials.createSsl(ca, ...own));
    this.#clients.push(client);
    return client;
  }

  async kill(): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close();
    await Promise.all(this.cluster.members.map((member) => member.kill('SIGKILL')));
  }
}

/** The leader goes last, or it would wait for a successor that is stopping too. */
async function stopAll(cluster: ProcessCluster): Promise<void> {
  // A linearizable read lets a member apply the last entry, which may have changed no key.
  await Promise.all(cluster.members.map((one) => cluster.client(one).get('/')));
  await cluster.assertSameState();
  const leader = await cluster.leader();
  await Promise.all(cluster.members.filter((one) => one !== leader).map((one) => one.stop()));
  assert.notEqual(await leader.stop(), 'SIGKILL', `${leader.name} did not stop`);
}

/**
 * Returns a function that puts the folder back. Hard links keep the inodes, because a member reads
 * a copied store whole before it opens it, and a disk that changes its data makes no copy.
 */
function keep(folder: string): () => void {
  const links = `${folder}.kept`;
  mkdirSync(links);
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  const pathOf = (entry: (typeof entries)[number]): string => join(entry.parentPath, entry.name);
  const folders = [folder, ...entries.filter((entry) => entry.isDirectory()).map(pathOf)];
  const files = entries
    .filter((entry) => entry.isFile())
    .map((entry, i) => {
      const [path, link] = [pathOf(entry), join(links, `${i}`)];
      linkSync(path, link);
      const bytes = readFileSync(path);
      // Most of a log's segment is zeros, which need not be written.
      const head = Buffer.from(bytes.subarray(0, lengthWithoutZeros(bytes)));
      return { path, link, head, size: bytes.length };
    });
  return () => {
    rmSync(folder, { recursive: true });
    for (const path of folders) mkdirSync(path, { recursive: true, mode: 0o700 });
    for (const { path, link, head, size } of files) {
      writeFileSync(link, head);
      truncateSync(link, size);
      linkSync(link, path);
    }
  };
}

function lengthWithoutZeros(bytes: Buffer): number {
  const zeros = Buffer.alloc(64 * 1024);
  let end = bytes.length;
  while (end >= zeros.length && zeros.equals(bytes.subarray(end - zeros.length, end))) {
    end -= zeros.length;
  }
  return end;
}
