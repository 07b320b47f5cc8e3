/**
 * Faults that the server or its backups once had. Each is put back by changing the source as it is
 * loaded, to show that the simulation still finds it.
 */
import { globSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { join } from 'node:path';

/** In `faulty`, `$&` stands for the repaired text. */
type Edit = readonly [file: string, repaired: string, faulty: string];

export const canaries: Readonly<Record<string, readonly Edit[]>> = {
  // An installed snapshot's compaction is not resumed, and the next begins where it was to end.
  'complete-compaction': [
    ['state/open-state.ts', 'isLoading: isOutline(path),', '$& isInstalled: memberId !== 0n,'],
    ['mvcc/store.ts', 'backend.read(mayHoldOrphans)', '$& && !options.isInstalled'],
    [
      'mvcc/store.ts',
      '= marks.finished;',
      '= options.isInstalled ? marks.scheduled : marks.finished;',
    ],
    ['mvcc/compaction.ts', 'previous.main > this.#from', 'true'],
    [
      'mvcc/compaction.ts',
      'this.#obsolete.add(main, sub, tombstone);',
      'if (main === this.#from || this.#from === this.#to) $&',
    ],
  ],
  // A snapshot is acknowledged only when it has been loaded, and the leader does not wait for that.
  'early-acknowledgement': [
    ['consensus/snapshot-policy.ts', 'this.#holdForReceivers();', ''],
    [
      'consensus/snapshot-exchange.ts',
      'await policy.installed(position);\n    this.#continue();',
      '$& await state.loading;',
    ],
  ],
  // A read between two slices of an entry sees the slices so far.
  'whole-entries': [
    ['backend/write-behind/write-behind.ts', 'this.#before?.view ?? this.#view', 'this.#view'],
  ],
  // A forwarded proposal names no term, so a later leader takes it beside its repetition.
  'proposal-terms': [['raft/follower.ts', 'core.term : m.term', 'core.term : 0']],
  // A follower and its leader confirm a read alone, also among five voters.
  'read-quorum': [
    ['progress/tracker.ts', 'count >= majoritySize(this.voters.length)', '$& || count === 2'],
  ],
  // The answer to a read lets a follower commit entries that the leader has not compared.
  'read-commit': [
    ['raft/read-index.ts', 'progress.cappedCommit(core.log.committed)', 'core.log.committed'],
  ],
  // The history of a prefix with a quota stays counted after a compaction.
  'counted-compaction': [['mvcc/store.ts', 'this.usage?.compacted(job.to);', '']],
  // A prefix is scanned between the slices of an entry, and so counts keys that are deleted.
  'counted-slices': [['service/prefix-quotas.ts', 'store.longWrite !== undefined', 'false']],
  // With --damage. A record that a lookup finds is served unverified.
  'verified-reads': [
    [
      'checksums/checked-txn.ts',
      'isIntact(bucket, keyCrcOf(key), place.bytes, place.start, place.end)',
      'true',
    ],
  ],
  // With --failover. The suspicion timeout does not follow the delays that members see.
  'suspicion-timeout': [['consensus/suspicion-timeout.ts', 'if (value <= 0 || ', 'if (true || ']],
  // Every member that suspects the leader grants every pre-vote.
  'best-candidate': [['raft/step.ts', 'core.suspicion !== undefined', 'false']],
  // With --backups. A cluster that is ahead of a history is taken for that history's.
  origins: [['source/source.ts', "origin?.id === '' ? undefined : origin", 'undefined']],
  // A key comes back without the lease that had ended before the snapshot.
  'ended-leases': [
    ['db/restore/later-history.ts', 'of attachedLeases(txn)', 'of leaseTtls.keys()'],
  ],
  // A change of users counts only from the revision at which the stream found it.
  'early-users': [
    ['format/access-points.ts', 'return first < revision', 'return last <= revision'],
  ],
  // The newest history is taken, whatever the others hold.
  ambiguity: [
    ['history/select.ts', 'currentOf(isOpen ? all : fitting, work.site)', '$&.slice(-1)'],
  ],
};

export function removeRepair(name: string): void {
  const edits = canaries[name];
  if (edits === undefined) throw new Error(`no repair is called ${name}`);
  const sources = globSync('**/*.ts', { cwd: join(import.meta.dirname, '../../src') });
  for (const [file] of edits) {
    if (!sources.some((path) => `/${path}`.endsWith(`/${file}`)))
      throw new Error(`${file} is gone`);
  }
  registerHooks({
    load: (url, context, nextLoad) => {
      const loaded = nextLoad(url, context);
      let source = loaded.source;
      for (const [file, repaired, faulty] of edits) {
        if (!url.endsWith(`/${file}`)) continue;
        const text = Buffer.from(source as Uint8Array).toString();
        if (!text.includes(repaired)) throw new Error(`${file} no longer has: ${repaired}`);
        source = text.replace(repaired, faulty);
      }
      return { ...loaded, source };
    },
  });
}
