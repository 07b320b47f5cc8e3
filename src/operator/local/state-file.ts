import {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { MemberBootstrap, MemberPlan } from '../core/member-plan.ts';
import type { ObservedObject } from '../core/observed.ts';

/** A member that should have a process: what a StatefulSet object remembers in Kubernetes. */
export type LocalWorkload = {
  readonly uid: string;
  readonly plan: MemberPlan;
};

/** What `etcd-ts up` must remember between runs; everything else is observed. */
export type LocalState = {
  /** The cluster's identity, made on the first run: the initial cluster token comes from it. */
  readonly uid: string;
  /** Addresses and names are part of the membership, so a later run must use the same. */
  readonly clusterName: string;
  readonly basePort: number;
  readonly workloads: readonly LocalWorkload[];
  readonly objects: readonly ObservedObject[];
  readonly status: EtcdClusterStatus | undefined;
};

/** The file calls a plan's `bootstrap` `birth`, as every release has. */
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

/** Returns undefined if the file is missing. Throws if it is invalid: guessing could lose data. */
export function readState(file: string): LocalState | undefined {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  try {
    const state = JSON.parse(text) as LocalState;
    if (isWhole(state)) return { ...state, workloads: state.workloads.map(fromFile) };
  } catch {
    // The error below covers both invalid JSON and missing fields.
  }
  throw new StateDamagedError(file);
}

/** Why a directory's cluster cannot be run under this name and port; undefined when it can. */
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
const movingFigures: ReadonlySet<string> = new Set([
  ...['revision', 'raftIndex', 'raftAppliedIndex', 'dbSize', 'dbSizeInUse'],
]);

/** Serializes the part of a status that is worth persisting. */
export function lastingText(status: EtcdClusterStatus): string {
  return JSON.stringify(status, (key, value: unknown) =>
    movingFigures.has(key) ? undefined : value,
  );
}

/** Checks only the essential fields, because the file is always replaced atomically. */
function isWhole(state: Partial<LocalState> | null): boolean {
  return (
    typeof state?.uid === 'string' &&
    typeof state.clusterName === 'string' &&
    typeof state.basePort === 'number' &&
    Array.isArray(state.workloads) &&
    Array.isArray(state.objects)
  );
}

export class StateDamagedError extends Error {
  override readonly name = 'StateDamagedError';

  constructor(file: string, what = 'members') {
    super(
      `${file} is damaged, and it is the only record of which ${what} there are: bring a copy of it ` +
        'back, or choose another --dir to start a new cluster',
    );
  }
}

/**
 * Replaces a small file atomically. With `synced`, the file and any folders created for it survive
 * a power loss.
 */
export function replaceFile(
  file: string,
  content: string,
  durability: 'synced' | 'not-synced' = 'synced',
): void {
  const folder = resolve(dirname(file));
  const firstMade = mkdirSync(folder, { recursive: true, mode: 0o700 });
  const temporary = `${file}.tmp`;
  const flush = durability === 'synced';
  writeFileSync(temporary, content, { mode: 0o600, flush });
  renameSync(temporary, file);
  if (!flush) return;
  syncFolder(folder);
  // A new folder's entry is in its parent, which must be synced too.
  const top = firstMade === undefined ? folder : dirname(resolve(firstMade));
  for (let at = folder; at.length > top.length; at = dirname(at)) syncFolder(dirname(at));
}

/** Makes the folder's entries survive a power loss. */
export function syncFolder(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}
