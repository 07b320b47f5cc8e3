import type { EtcdCluster } from '../../api/etcd-cluster.ts';

/** The backup that precedes an update. */
export type UpdateBackup = {
  readonly name: string;
  readonly state: 'running' | 'verified' | 'failed';
  readonly message: string;
};

/**
 * The update that the manifest asks for. While the update is held back, the reconcile pass sees the
 * last good settings instead: those with which all members were last healthy.
 */
export type RequestedUpdate = {
  /** The manifest's own spec, also while the pass has the last good settings in its place. */
  readonly spec: EtcdCluster['spec'];
  readonly specHash: string;
  readonly isHeld: boolean;
  readonly isNewImage: boolean;
  readonly isNewQuota: boolean;
  /** What a rollback puts back, in words. */
  readonly undone: readonly string[];
};
