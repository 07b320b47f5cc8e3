/** The data that each release has stored, as make-fixture.ts packs it. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberProcess } from '../../support/processes/member-process.ts';
import type { DbWorld } from '../../support/storage/db-fixture.ts';

/** `expected.json`: what the release itself has answered about its data. */
export type Expected = {
  /** Of `snapshot.db`, and of the full backup in `backups`. */
  readonly saved: Contents;
  /** Of `member`, whose server was killed, and of the last change in `backups`. */
  readonly last: Contents;
  /** Of `replica`, from 0.8.0 on. */
  readonly replica?: Contents;
};

export type Contents = Awaited<ReturnType<typeof contentsOf>>;

export function archiveOf(version: string): string {
  return join(import.meta.dirname, 'fixtures', `${version}.tar.gz`);
}

export function unpackFixture({ folder }: DbWorld, version: string): Expected {
  execFileSync('tar', ['-xzf', archiveOf(version), '-C', folder]);
  return JSON.parse(readFileSync(join(folder, 'expected.json'), 'utf8')) as Expected;
}

/** The members in a folder of `up` know each other by port. These are below those of `freePort`. */
export const upPort = 19_100;

export async function contentsOf(world: DbWorld, member: MemberProcess) {
  const json = async (...args: readonly string[]): Promise<unknown> =>
    JSON.parse(await world.etcdctl(member, ...args, '-w=json'));
  const [{ HashKV }] = (await json('endpoint', 'hashkv')) as [
    { HashKV: { hash: number; compact_revision: number; header: { revision: number } } },
  ];
  const { kvs } = (await json('get', '', '--prefix', '--consistency=s')) as { kvs: unknown };
  // 0.1.0 has no users, and refuses the call.
  const user = await world.try('etcdctl', `--endpoints=${member.endpoint}`, 'user', 'get', 'ann');
  return {
    revision: HashKV.header.revision,
    compactRevision: HashKV.compact_revision,
    hash: HashKV.hash,
    kvs,
    leases: await world.etcdctl(member, 'lease', 'list'),
    user: user.stdout,
  };
}
