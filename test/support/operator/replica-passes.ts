/** Passes over a replica of three members, whose record a test changes. */
import type { EtcdCluster } from '../../../src/operator/api/etcd-cluster.ts';
import type { ReconcileResult } from '../../../src/operator/core/pass.ts';
import type {
  ObservedFollower,
  ReplicaRecord,
} from '../../../src/operator/features/replica/observed.ts';
import { clusterOf, type MemberOptions, startMs } from './operator-fixtures.ts';
import { formed, run } from './reconcile-rows.ts';

export const source = { endpoints: ['https://source.example:32379'] };

export class ReplicaPasses {
  spec: object;
  /** Undefined for a cluster that was never a replica. */
  record: Partial<ReplicaRecord> | undefined = {};
  follower: ObservedFollower | undefined;
  /** Overrides for every member. Without a report, none answers. */
  members: MemberOptions = {};
  more: Parameters<typeof run>[2] = {};
  status: object | undefined = formed.status;
  nowMs = startMs;

  constructor(spec: object = { replica: { source } }) {
    this.spec = spec;
  }

  get cluster(): EtcdCluster {
    return clusterOf(this.spec, this.status && { status: this.status });
  }

  /** Sets these fields of `spec.replica`, beside its source. */
  ask(fields: object): this {
    this.spec = { ...this.spec, replica: { source, ...fields } };
    return this;
  }

  /** A follower that the pass starts or stops does so at once. */
  pass(seconds = 1): ReconcileResult {
    this.nowMs += seconds * 1_000;
    const { nowMs, follower, members } = this;
    const record = this.record && {
      sourceId: '5',
      sourceRevision: 9,
      completeMs: nowMs,
      reportMs: nowMs,
      problem: '',
      changedUsers: '',
      unverified: '',
      verified: { revision: 7, atMs: startMs },
      ...this.record,
    };
    const role =
      members.report === false
        ? undefined
        : { clusterId: 'c1', isConfirmed: true, revision: 9, record };
    const all = { 'main-0': members, 'main-1': members, 'main-2': members };
    const result = run(this.cluster, all, { role, follower, ...this.more }, nowMs);
    this.status = JSON.parse(JSON.stringify(result.status)) as object;
    for (const action of result.actions) {
      if (action.kind === 'stop-follower') this.follower = undefined;
      if (action.kind === 'run-follower')
        this.follower = { uid: 'f', hash: action.hash, blocker: '', report: { problem: '' } };
    }
    return result;
  }

  /** Passes until the follower has started, if there is one. */
  settled(): this {
    for (let passes = 0; passes < 3; passes += 1) this.pass();
    return this;
  }
}

/** The kinds of a pass's actions, without events. */
export function kindsOf({ actions }: ReconcileResult): readonly string[] {
  return actions.map(({ kind }) => kind).filter((kind) => kind !== 'emit-event');
}

/** `status reason` of a condition; '' if it is absent. */
export function verdictOf({ status }: ReconcileResult, type: string): string {
  const found = status.conditions.find((one) => one.type === type);
  return found ? `${found.status} ${found.reason}` : '';
}
