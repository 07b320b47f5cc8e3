/** Table tests for reconcile. Each row has a claim, an observation and the expected actions. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdCluster } from '../../../src/operator/api/etcd-cluster.ts';
import { type Action, describeAction } from '../../../src/operator/core/action.ts';
import { formedClusterId } from '../../../src/operator/core/active-restore.ts';
import type { Observed } from '../../../src/operator/core/observed.ts';
import type { ReconcileResult } from '../../../src/operator/core/pass.ts';
import type { ReconcileSettings } from '../../../src/operator/core/step.ts';
import { disruptionBudget } from '../../../src/operator/features/membership/disruption-budget.ts';
import { clientService, peerService } from '../../../src/operator/features/membership/services.ts';
import { reconcile } from '../../../src/operator/reconcile.ts';
import { contentHash } from '../../../src/operator/resources/content-hash.ts';
import {
  clusterOf,
  hashOf,
  inputOf,
  type MemberOptions,
  observedOf,
  startMs,
} from './operator-fixtures.ts';

export const formed = { status: { clusterID: 'c1' } } as const;

/** Up-to-date services and budget, so that a row shows only the actions it is about. */
export function settled(cluster: EtcdCluster, voters: number): Observed['objects'] {
  const budget = disruptionBudget(cluster, Math.max(voters, cluster.spec.size));
  return [
    peerService(cluster),
    clientService(cluster, formedClusterId(cluster) !== ''),
    budget,
  ].map((object) => ({
    kind: object.kind ?? '',
    name: object.metadata?.name ?? '',
    uid: 'uid',
    hash: contentHash(object),
    content: object,
    isBeingDeleted: false,
  }));
}

export function run(
  cluster: EtcdCluster,
  members: Readonly<Record<string, MemberOptions>>,
  more: Parameters<typeof observedOf>[2] = {},
  nowMs = startMs,
  settings: Partial<ReconcileSettings> = {},
): ReconcileResult {
  const voters = Object.values(members).filter(
    ({ listed }) => listed !== false && listed?.isLearner !== true,
  ).length;
  const objects = settled(cluster, voters);
  const input = inputOf(cluster, observedOf(cluster, members, { objects, ...more }), nowMs);
  return reconcile({ ...input, settings: { ...input.settings, ...settings } });
}

/** Passes over a formed cluster. As after a restart, each knows only the last status. */
export class Passes {
  spec: object;
  annotations: Record<string, string> = {};
  more: Parameters<typeof run>[2];
  settings: Parameters<typeof run>[4];
  #members: Parameters<typeof run>[1];
  #status: object = formed.status;
  #nowMs = startMs;

  constructor(spec: object, members: Parameters<typeof run>[1]) {
    this.spec = spec;
    this.#members = members;
  }

  get cluster(): EtcdCluster {
    const cluster = clusterOf(this.spec, { status: this.#status });
    return { ...cluster, metadata: { ...cluster.metadata, annotations: this.annotations } };
  }

  after(seconds: number, changed: Parameters<typeof run>[1] = {}): ReconcileResult {
    this.#nowMs += seconds * 1_000;
    this.#members = { ...this.#members, ...changed };
    const result = run(this.cluster, this.#members, this.more, this.#nowMs, this.settings);
    this.#status = JSON.parse(JSON.stringify(result.status));
    return result;
  }
}

/** `kind subject` of each action, or why it waits. */
export function doing(result: ReconcileResult): string {
  const { outcome } = result;
  if (outcome.then === 'continue') return 'nothing';
  if (outcome.then !== 'act') return `${outcome.then}: ${outcome.message}`;
  return outcome.actions
    .filter(({ kind }) => kind !== 'emit-event')
    .map((action) => `${action.kind} ${subject(action)}`.trim())
    .join(', ');
}

function subject(action: Action): string {
  switch (action.kind) {
    case 'apply-object':
      return `${action.object.kind ?? ''} ${action.object.metadata?.name ?? ''}`;
    case 'write-secret':
      return action.secret.name;
    case 'ensure-volume':
      return action.volume.memberName;
    case 'ensure-member':
      return action.member.name;
    case 'move-leader':
      return `${action.fromName} to ${action.toName}`;
    case 'forget-leader':
      return action.leaderName;
    case 'change-access':
      return Object.values(action.change)
        .filter((word) => typeof word === 'string')
        .join(' ');
    case 'take-over':
      return action.what;
    case 'emit-event':
      return action.reason;
    case 'disarm-corrupt':
      return `${action.memberId}`;
    case 'raise-revision':
      return `${action.revision}`;
    case 'save-backup':
      return action.place;
    case 'try-restore':
      return action.source.name ?? '';
    case 'delete-network-policy':
    case 'end-trial':
      return action.uid;
    case 'run-follower':
      return action.follower.source.endpoints.join();
    case 'stop-follower':
      return '';
    case 'request-promotion':
    case 'refuse-promotion':
      return action.request.reason;
    case 'force-promotion':
      return `${action.seenRevision}`;
    case 'compact':
      return `${action.revision}`;
    default:
      return 'memberName' in action ? action.memberName : describeAction(action);
  }
}

export type Row = readonly [
  sentence: string,
  cluster: EtcdCluster,
  members: Readonly<Record<string, MemberOptions>>,
  doing: string,
  more?: Parameters<typeof observedOf>[2],
];

/** Declares one test per row. Events are not compared. */
export function testRows(rows: readonly Row[]): void {
  for (const [sentence, cluster, members, expected, more] of rows) {
    test(sentence, () => {
      const hash = hashOf(cluster);
      const plain = Object.fromEntries(
        Object.entries(members).map(([name, options]) => [name, withTemplate(options, hash)]),
      );
      assert.equal(doing(run(cluster, plain, more)), expected);
    });
  }
}

/** Members run the current template unless the row says which one. */
function withTemplate(options: MemberOptions, hash: string): MemberOptions {
  const { workload, pod } = options;
  return {
    ...options,
    ...(workload !== false && { workload: { templateHash: hash, ...workload } }),
    ...(pod !== false && { pod: { templateHash: hash, ...pod } }),
  };
}
