import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { isMap } from '../api/unknown-fields.ts';
import type { MemberBootstrap, MemberPlan } from '../core/member-plan.ts';
import type { ObservedObject } from '../core/observed.ts';
import { readRecord, replaceFile } from './folder-files.ts';

/** A member that should have a process: what a StatefulSet object remembers in Kubernetes. */
export type LocalWorkload = {
  readonly uid: string;
  readonly plan: MemberPlan;
};

/** What `etcd-ts up` must remember between runs; everything else is observed. */
export type LocalState = {
  /**
   * The cluster's identity, which is generated on the first run. The initial cluster token is
   * derived from it.
   */
  readonly uid: string;
  /**
   * The members' names and addresses are stored in etcd's member list, so a later run must use the
   * same name and port.
   */
  readonly clusterName: string;
  readonly basePort: number;
  readonly workloads: readonly LocalWorkload[];
  readonly objects: readonly ObservedObject[];
  readonly status: EtcdClusterStatus | undefined;
};

/**
 * In the file, a plan's field `bootstrap` is called `birth`, because every release has stored it
 * under that name.
 */
export function writeState(file: string, state: LocalState): void {
  const workloads = state.workloads.map(({ uid, plan: { bootstrap: birth, ...plan } }) => ({
    uid,
    plan: { ...plan, birth },
  }));
  replaceFile(file, `${JSON.stringify({ ...state, workloads }, undefined, 2)}\n`);
}

function fromFile({ uid, plan: stored }: LocalWorkload): LocalWorkload {
  const { birth: bootstrap, ...plan } = stored as MemberPlan & { readonly birth: MemberBootstrap };
  return { uid, plan: { ...plan, bootstrap } };
}

/** Returns undefined if the file is missing. */
export function readState(file: string): LocalState | undefined {
  const state = readRecord<LocalState>(file, 'members', isWhole);
  return state && { ...state, workloads: state.workloads.map(fromFile) };
}

/**
 * Returns why the cluster in a directory cannot run under this name and port, or undefined if it
 * can.
 */
export function mismatchOf(
  state: LocalState,
  wanted: { readonly dir: string; readonly clusterName: string; readonly basePort: number },
): string | undefined {
  const { dir, clusterName, basePort } = wanted;
  if (state.clusterName !== clusterName) {
    const held = `${dir} holds the cluster "${state.clusterName}", not "${clusterName}"`;
    return `${held}: choose another --dir`;
  }
  if (state.basePort === basePort) return undefined;
  return `the members in ${dir} know each other by --port ${state.basePort}, not ${basePort}`;
}

/** Status fields that change with every write and are observed again anyway. */
const movingFigures = [
  'revision',
  'raftIndex',
  'raftAppliedIndex',
  'dbSize',
  'dbSizeInUse',
  'usedBytes',
  'historyBytes',
];

/** Serializes the part of a status that is worth persisting. */
export function persistedStatusText(status: EtcdClusterStatus): string {
  return JSON.stringify(status, (key, value: unknown) =>
    movingFigures.includes(key) ? undefined : value,
  );
}

/** Checks only the essential fields, because the file is always replaced atomically. */
function isWhole(state: Partial<LocalState> | null): boolean {
  return (
    typeof state?.uid === 'string' &&
    typeof state.clusterName === 'string' &&
    typeof state.basePort === 'number' &&
    Array.isArray(state.workloads) &&
    state.workloads.every(({ plan }) => isMap(plan)) &&
    Array.isArray(state.objects)
  );
}
