import type { Backend } from '../../storage/backend/backend.ts';
import { AlarmStore } from '../alarm/alarm-store.ts';
import { AuthStore } from '../auth/auth-store.ts';
import type { SimpleTokens } from '../auth/simple-token.ts';
import { type LeaseCheckpoints, type LeaseMeter, Lessor } from '../lease/lessor.ts';
import { Membership } from '../membership/membership.ts';
import { MvccStore, type StoreOptions } from '../mvcc/store.ts';
import { ReplicaRole } from '../replica/replica-role.ts';

export type StateOptions = StoreOptions & {
  /** ceil(1.5 × election timeout) in seconds; the same on all members. */
  readonly leaseTtlSecondsMin: number;
  readonly leaseCheckpoints?: LeaseCheckpoints;
  readonly tokens: SimpleTokens;
  readonly leaseMeter?: LeaseMeter;
  /** `--max-learners`; defaults to etcd's value. */
  readonly learnersMax?: number;
};

/** The replicated state held in one backend. */
export type State = {
  readonly backend: Backend;
  readonly store: MvccStore;
  readonly lessor: Lessor;
  readonly alarms: AlarmStore;
  readonly auth: AuthStore;
  readonly membership: Membership;
  readonly replica: ReplicaRole;
};

/** Loads metadata, leases, alarms, users and members. Keys are not read. */
export function loadState(backend: Backend, options: StateOptions): State {
  const replica = backend.read((txn) => ReplicaRole.load(txn));
  const store = new MvccStore(backend, options);
  return {
    replica,
    backend,
    store,
    lessor: backend.read((txn) => {
      const { leaseTtlSecondsMin, leaseCheckpoints, leaseMeter } = options;
      const lessor = Lessor.load(txn, leaseTtlSecondsMin, leaseCheckpoints, leaseMeter);
      if (replica.isActive) lessor.hold(store.currentRevision);
      return lessor;
    }),
    alarms: backend.read((txn) => AlarmStore.load(txn)),
    auth: backend.read((txn) => AuthStore.load(txn, options.tokens)),
    membership: backend.read((txn) => Membership.load(txn, options.learnersMax)),
  };
}
