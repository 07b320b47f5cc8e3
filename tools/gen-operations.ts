/** Writes the tables of docs/reference/operations.md from the operator's priorities and limits. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defaultWaits, reconcileLimits } from '../src/operator/core/limits.ts';
import { operationTable, type Rank } from '../src/operator/core/operations/request.ts';
import { tableOf } from './gen-endings.ts';

export const operationsPagePath = join(import.meta.dirname, '../docs/reference/operations.md');

/** `Last` is left out, because it is only a priority and never appears in a status. */
const purposes: Readonly<Record<Exclude<Rank, 'Last'>, string>> = {
  Hibernate: 'Stops all members.',
  Restore: "Starts the cluster from a backup, or from a replica's source.",
  Bootstrap: 'Forms a new cluster.',
  Recover: 'Recovers the quorum from one survivor.',
  Promote: 'Makes a replica an ordinary cluster.',
  Fence: 'Stops one member.',
  Repair: 'Starts a member that is stopped or stuck, or waits for it.',
  Rebuild: 'Removes a failed member, and then adds a new member.',
  Takeover: 'Moves the members of a takeover.',
  Rollback: 'Returns a member to the last good template.',
  Canary: 'Watches the first updated member, unless a voter is missing.',
  Replace: 'Adds a new member, and then removes the old member.',
  Scale: 'Adds or removes a member to reach `spec.size`.',
  Update: 'Gives one member the new template.',
  Move: 'Moves a member to a better node, or to a new volume.',
  Defragment: "Defragments one member's store.",
};

const effects = { ends: 'ends it', resumes: 'pauses it', finishes: 'lets it finish' } as const;

const timers = { ...defaultWaits, ...reconcileLimits };

/** The times that a user can notice. The others only pace the operator's own polling. */
const timerMeanings: readonly (readonly [keyof typeof timers, string])[] = [
  ['electionMs', 'After this long without a leader, the quorum counts as lost.'],
  ['bindingMsMax', "If a new member's claim is unbound for this long, its pod counts as stuck."],
  ['startingMs', 'If a planned start stays in one phase for this long, the cluster is `Degraded`.'],
  [
    'newNodeMsMax',
    'If a new member finds no node for this long, the member that it replaces may leave first.',
  ],
  [
    'joinMsMax',
    'If a rebalancing move finds no node or volume for this long, it is undone. A move off a cordoned node stops holding up the drain.',
  ],
  ['phaseMsMax', 'A phase of an operation may take this long, or `progressDeadline` if longer.'],
  [
    'endpointSyncMs',
    "The last old member stays this long after a new member has begun to vote. The chart's `endpointSyncWait` changes this time.",
  ],
  [
    'secretSyncMs',
    "The kubelets get this long to refresh a mounted Secret. The chart's `secretSyncWait` changes this time.",
  ],
  [
    'watchersMs',
    'After `NOSPACE`, watchers get this long to read the last writes before `Remediate` compacts.',
  ],
  [
    'reclaimPauseMs',
    'The operator pauses this long between two attempts to make room after `NOSPACE`.',
  ],
  ['defragPauseMs', 'Without a schedule, a member is defragmented at most once in this time.'],
  ['replicaLagMsMax', 'A replica may be this far behind its source, and still be `Ready`.'],
  [
    'stableWaitMs',
    'The longest pause between reconciliations of an unhealthy or changing cluster, unless it is paused.',
  ],
  ['restMinMs', 'The shortest pause between reconciliations of an idle, healthy cluster.'],
  ['restMaxMs', 'The longest pause between reconciliations of an idle, healthy cluster.'],
];

/** Replaces the table after each marker. The text between them is written by hand. */
export function withOperationTables(page: string): string {
  const tables = { operations: operationsTable(), timers: timersTable() };
  return Object.entries(tables).reduce((text, [key, table]) => {
    const marker = `<!-- gen-operations.ts: ${key} -->`;
    const place = new RegExp(`(?<=${marker}\\n\\n)(\\|.*\\n)*`);
    if (!place.test(text)) throw new Error(`operations.md lacks the line ${marker}`);
    return text.replace(place, () => table);
  }, page);
}

function operationsTable(): string {
  const ranks = (Object.keys(operationTable) as Rank[]).filter((rank) => rank !== 'Last');
  const rows = ranks.map((rank) => {
    const { begun, isExclusive, needsRest } = operationTable[rank];
    const name = rank === 'Canary' ? 'the canary of an update' : `\`${rank}\``;
    const rules = [isExclusive && 'exclusive', needsRest && 'only at rest'].filter(Boolean);
    return [name, purposes[rank], effects[begun], rules.join(', ')];
  });
  return tableOf(['operation', 'what it does', 'effect on a less urgent one', 'rule'], rows);
}

function timersTable(): string {
  const rows = timerMeanings.map(([name, meaning]) => [durationOf(timers[name]), meaning]);
  return tableOf(['time', 'meaning'], rows);
}

function durationOf(ms: number): string {
  if (ms % 3_600_000 === 0) return `${ms / 3_600_000} h`;
  return ms % 60_000 === 0 ? `${ms / 60_000} min` : `${ms / 1_000} s`;
}

if (import.meta.main)
  writeFileSync(operationsPagePath, withOperationTables(readFileSync(operationsPagePath, 'utf8')));
