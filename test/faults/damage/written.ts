/** What the clients have written, and so what every answer must be. */
import { latin1Text } from '../../../src/base/bytes.ts';
import {
  Compare_CompareTarget,
  type TxnRequestInit,
} from '../../../src/proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../../src/proto/generated/mvccpb.ts';
import type { Version } from '../../support/member/kv-model.ts';

/** Without a value it deletes the key. */
export type Change = { readonly key: string; readonly value?: string; readonly lease?: bigint };

export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

export const teams = Array.from({ length: 10 }, (_, i) => `team-${i}`);
export const keys = Array.from(
  { length: 3_000 },
  (_, i) => `/${teams[i % teams.length]}/object-${String(i).padStart(4, '0')}`,
).sort();
/** Each has its team's role, which may read the keys of that team. */
export const users = Array.from({ length: 30 }, (_, i) => ({
  name: `user-${i}`,
  password: `password-${i}`,
  team: teams[i % teams.length] as string,
}));
export const leases = Array.from({ length: 30 }, (_, i) => ({
  ID: 0x1234_5678_0000n + BigInt(i * 1_001),
  TTL: 1_000_000 + i,
}));

/** `KvModel` scans all versions for each key, which would take most of a trial's time. */
export class Written {
  /** In the order of their revisions, also those that the compaction has removed. */
  readonly versions: Version[] = [];
  readonly #byKey = new Map<string, Version[]>();
  revision = 1;
  compacted = 0;

  copy(): Written {
    const copy = new Written();
    for (const version of this.versions) copy.#add(version);
    return Object.assign(copy, { revision: this.revision, compacted: this.compacted });
  }

  /** The transaction that makes these changes, unless one of the keys has changed meanwhile. */
  compareAndPut(changes: readonly Change[]): TxnRequestInit {
    return {
      compare: changes.map(({ key }) => ({
        key: bytesOf(key),
        target: Compare_CompareTarget.MOD,
        modRevision: this.at(key)?.main ?? 0,
      })),
      success: changes.map(({ key, value, lease }) =>
        value === undefined
          ? { requestDeleteRange: { key: bytesOf(key), prevKv: true } }
          : { requestPut: { key: bytesOf(key), value: bytesOf(value), lease, prevKv: true } },
      ),
    };
  }

  apply(changes: readonly Change[]): void {
    const main = this.revision + 1;
    for (const [sub, { key, value, lease = 0n }] of changes.entries()) {
      const { create = main, version = 0 } = this.at(key) ?? {};
      const fields =
        value === undefined
          ? { isDelete: true, value: '', create: 0, version: 0 }
          : { isDelete: false, value, create, version: version + 1 };
      this.#add({ key, main, sub, lease, ...fields });
    }
    this.revision = main;
  }

  at(key: string, revision = this.revision): Version | undefined {
    const found = this.#byKey.get(key)?.findLast(({ main }) => main <= revision);
    return found?.isDelete === false ? found : undefined;
  }

  list(prefix: string, revision = this.revision): Version[] {
    return keys.flatMap((key) => (key.startsWith(prefix) && this.at(key, revision)) || []);
  }

  /** The versions that a store has at this revision. */
  stored(revision: number): Version[] {
    return this.versions.filter((one) =>
      one.main >= this.compacted ? one.main <= revision : this.at(one.key, this.compacted) === one,
    );
  }

  #add(version: Version): void {
    this.versions.push(version);
    this.#byKey.set(version.key, [...(this.#byKey.get(version.key) ?? []), version]);
  }
}

/** A version as one line, for comparisons and messages. */
export function writtenLine(one: Version | undefined): string {
  if (one === undefined) return 'nothing';
  const { key, main, create, version, lease, value } = one;
  return `${key} mod=${main} create=${create} version=${version} lease=${lease} ${value}`;
}

export function servedLine(kv: KeyValue | undefined): string {
  if (kv === undefined) return 'nothing';
  const { modRevision: main, createRevision: create, version, lease } = kv;
  const [key, value] = [latin1Text(kv.key), latin1Text(kv.value)];
  return writtenLine({ key, main, sub: 0, isDelete: false, value, create, version, lease });
}

/** Describes the first difference. */
export function differenceOf(
  found: readonly string[],
  expected: readonly string[],
): string | undefined {
  const first = expected.findIndex((line, i) => line !== found[i]);
  if (first < 0 && found.length === expected.length) return undefined;
  const at = first < 0 ? expected.length : first;
  const [is, was] = [found[at] ?? 'nothing', expected[at] ?? 'nothing'];
  let same = 0;
  while (same < is.length && is[same] === was[same]) same += 1;
  const cut = (line: string): string =>
    JSON.stringify(
      same < 90 ? line.slice(0, 100) : `${line.slice(0, 40)}…${line.slice(same - 10, same + 20)}`,
    );
  const place = `line ${at + 1} of ${found.length} (written: ${expected.length})`;
  return `${cut(is)} instead of ${cut(was)}, as ${place}`;
}
