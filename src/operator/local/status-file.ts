import type { ProcessIdentity } from '../../base/system/process-identity.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { plainUrl, securedUrl } from '../core/member-plan.ts';
import { progressOf } from './advice.ts';
import type { ClientAccess } from './client-access.ts';
import { replaceFile } from './folder-files.ts';
import type { LocalWorkload } from './state-file.ts';

/** The source of the file's content; LocalCluster implements it. */
export interface DescribedCluster {
  readonly status: EtcdClusterStatus | undefined;
  readonly workloads: readonly LocalWorkload[];
  readonly clientAccess: ClientAccess | undefined;
  pidOf(memberName: string): number | undefined;
  dataDirOf(memberName: string): string;
}

/** Facts that are constant during a run, which is one invocation of `etcd-ts up`. */
export type RunFacts = {
  readonly cluster: string;
  /** The process that writes the file. */
  readonly writer: ProcessIdentity;
  /** The shell command that restarts the cluster from this folder. */
  readonly command: string;
  readonly folder: string;
};

export type RunState = 'starting' | 'running' | 'stopping' | 'stopped';

/**
 * Writes `status.json` for scripts and `etcd-ts status`: the endpoints and each member's process.
 * The file is replaced atomically, and only when its content changes. It is valid only while the
 * process with this `pid` and `startTime` runs, because a killed process cannot update it.
 */
export class StatusFile {
  readonly #path: string;
  readonly #facts: RunFacts;
  #written = '';

  constructor(path: string, facts: RunFacts) {
    this.#path = path;
    this.#facts = facts;
  }

  /** `unapplied` lists the reasons why the manifest, or a part of it, is not in effect. */
  write(cluster: DescribedCluster, state: RunState, unapplied: readonly string[] = []): void {
    const content = {
      ...describe(cluster, state, this.#facts),
      ...(unapplied.length > 0 && { unapplied }),
    };
    const text = `${JSON.stringify(content, undefined, 2)}\n`;
    if (text === this.#written) return;
    // Every run rewrites the file, so it need not survive a power loss.
    replaceFile(this.#path, text, 'not-synced');
    this.#written = text;
  }
}

function describe(cluster: DescribedCluster, state: RunState, facts: RunFacts): object {
  // The status is stale while the run is starting or stopping.
  const status = state === 'running' ? cluster.status : undefined;
  const members = cluster.workloads.map(({ plan }) => {
    const pid = cluster.pidOf(plan.name) ?? null;
    const isPlain = (plan.tls?.peer ?? 'plain') === 'plain';
    const seen = status?.members.find(({ name }) => name === plan.name);
    return {
      name: plan.name,
      pid,
      clientUrl: plan.clientUrl,
      // The plan holds the member's original URL, whose scheme may have changed.
      peerUrl: isPlain ? plainUrl(plan.peerUrl) : securedUrl(plan.peerUrl),
      dataDir: cluster.dataDirOf(plan.name),
      role: (pid === null ? undefined : seen?.role) ?? 'unknown',
      isHealthy: pid !== null && seen?.isHealthy === true,
      reason: seen?.reason ?? '',
    };
  });
  const access = cluster.clientAccess;
  return {
    cluster: facts.cluster,
    pid: state === 'stopped' ? null : facts.writer.pid,
    startTime: state === 'stopped' ? null : facts.writer.startTime,
    command: facts.command,
    folder: facts.folder,
    phase: phaseOf(cluster, state),
    progress: status && progressOf(status),
    ready: `${members.filter(({ isHealthy }) => isHealthy).length}/${members.length}`,
    endpoints: access?.endpoints ?? members.map(({ clientUrl }) => clientUrl),
    // Omitted if clients need only the endpoints.
    client: access && { ...access, endpoints: undefined },
    leader: members.find(({ role }) => role === 'leader')?.name ?? null,
    tlsAuthorities: status?.tlsAuthorities,
    members,
  };
}

function phaseOf({ status }: DescribedCluster, state: RunState): string {
  if (state === 'starting') return status?.clusterID ? 'Progressing' : 'Creating';
  if (state === 'running') return status?.phase ?? 'Creating';
  return state === 'stopping' ? 'Stopping' : 'Stopped';
}
