/** Silently corrupts a stopped member's store, as a faulty disk would. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberConfig, MemberProcess } from '../processes/member-process.ts';

export type DamagedMember = Pick<MemberProcess, 'name' | 'isRunning'> & {
  readonly config: Pick<MemberConfig, 'kind' | 'dataDir'>;
};

/**
 * Replaces every `before` in the member's store with `after`, which has the same length. The log is
 * not changed, so replaying an entry can undo the damage.
 */
export function changeStoredBytes(member: DamagedMember, before: string, after: string): void {
  if (member.isRunning) throw new Error(`${member.name} is running`);
  if (before.length !== after.length) throw new Error('only bytes of the same length');
  let found = 0;
  for (const path of storeFiles(member)) {
    const bytes = readFileSync(path);
    for (let at = bytes.indexOf(before); at >= 0; at = bytes.indexOf(before, at)) {
      bytes.write(after, at);
      found += 1;
    }
    writeFileSync(path, bytes);
  }
  if (found === 0) throw new Error(`the store of ${member.name} does not have ${before}`);
}

/** Go etcd's bbolt file, or etcd-ts's lmdb file. */
export function storeFiles({ config }: DamagedMember): string[] {
  const member = join(config.dataDir, 'member');
  if (config.kind === 'etcd') return [join(member, 'snap', 'db')];
  const folder = join(member, 'state');
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/**
 * The disk keeps the earlier store in `DATA_DIR-state`, and loses one sector of the log within this
 * value, which must have at least 1,024 bytes.
 */
export function loseSyncs(dataDir: string, value: string): void {
  const sectorBytes = 512;
  const state = join(dataDir, 'member/state');
  rmSync(state, { recursive: true });
  renameSync(`${dataDir}-state`, state);
  const wal = join(dataDir, 'member/wal');
  const path = join(wal, readdirSync(wal).find((name) => name.endsWith('.wal')) ?? '');
  const bytes = readFileSync(path);
  const start = bytes.indexOf(value);
  assert.ok(start > 0);
  const sector = Math.ceil(start / sectorBytes) * sectorBytes;
  writeFileSync(path, bytes.fill(0, sector, sector + sectorBytes));
}
