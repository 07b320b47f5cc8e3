import { join } from 'node:path';
import { inShell } from '../../base/text/in-shell.ts';
import { formatRemedy } from '../api/cluster/remedies.ts';
import { rootSecret } from '../api/cluster/users.ts';
import { conditionIn } from '../api/conditions.ts';
import type { EtcdClusterStatus } from '../api/etcd-cluster.ts';
import type { Advice } from '../core/step.ts';
import type { LostQuorum } from '../features/recovery/lost-quorum.ts';

/**
 * Lists the shell steps that recover the cluster; `command` starts the survivor manually. The other
 * members' data is dealt with first, or the next `etcd-ts up` would restart the old cluster.
 */
export function quorumAdvice(quorum: LostQuorum, dir: string, command: readonly string[]): string {
  const { lost, best, others, voterCount, logEnd } = quorum;
  const force = `--force-new-cluster-once=${logEnd.term}-${logEnd.index}`;
  const folders = others.map((name) => inShell(join(dir, name)));
  const steps = [
    'stop this program (Ctrl-C)',
    ...(folders.length === 0 ? [] : [`move away the data of the others: ${folders.join(' ')}`]),
    `run this until it says "became leader", then stop it:\n     ` +
      [...command, force].map(inShell).join(' '),
    'start this program again: it adds new members',
  ];
  return [
    `the quorum is lost: ${lost.join(', ')} of ${voterCount} voting members have no data any ` +
      'more, and without a majority nothing can be written.',
    `If their data cannot be brought back, recover from ${best}:`,
    ...steps.map((step, at) => `  ${at + 1}. ${step}`),
  ].join('\n');
}

/**
 * Lists the result of a restore, the warnings and the steps to salvage a damaged database, for
 * `etcd-ts up`.
 */
export function statusNotices({
  restored,
  warnings,
  remedies = [],
}: Pick<EtcdClusterStatus, 'restored' | 'warnings' | 'remedies'>): readonly string[] {
  const steps = remedies.filter(({ cause }) => cause === 'StoreDamaged').map(formatRemedy);
  if (restored === undefined) return [...warnings, ...steps];
  const { clusterID, backup = 'a backup', revision, warning } = restored;
  const point = revision === undefined ? '' : ` to revision ${revision}`;
  const result = `cluster ${clusterID} was restored${point} from ${backup}`;
  return [warning ? `${result}; ${warning}` : result, ...warnings, ...steps];
}

/** What is being done to the members, why that has stalled, or why some are kept stopped. */
export function progressOf(status: EtcdClusterStatus): string | undefined {
  const stalled = conditionIn(status, 'Stalled');
  if (stalled?.status === 'True') return stalled.message;
  if (status.operation === undefined) {
    const holds = [conditionIn(status, 'Hibernated'), conditionIn(status, 'Fenced')];
    return holds.find((one) => one?.status === 'True')?.message;
  }
  const { kind, member, message } = status.operation;
  return `${kind}${member ? ` of ${member}` : ''}: ${message}`;
}

export type ConditionNotice = {
  readonly type: string;
  readonly text: string;
  /** Whether the user has to act. */
  readonly isProblem: boolean;
};

const subjects: Readonly<Record<string, string>> = {
  TLSReady: 'TLS',
  AuthReady: 'authentication',
  Following: 'replica',
  UsersMatch: "the replica's users",
};

/** Describes the state of TLS, authentication and a replica for the output of `etcd-ts up`. */
export function conditionNotices({
  conditions,
  clusterID,
}: Pick<EtcdClusterStatus, 'conditions' | 'clusterID'>): readonly ConditionNotice[] {
  return conditions.flatMap(({ type, status, reason, message }) => {
    const what = subjects[type];
    if (what === undefined) return [];
    // Events report changes in progress, and an unformed cluster has nothing to fix yet.
    if (status === 'Unknown' || reason === 'Changing' || clusterID === '') return [];
    const where = message.includes('Secret ') ? ' (Secrets are folders in secrets/ here)' : '';
    return [{ type, text: `${what}: ${message}${where}`, isProblem: status === 'False' }];
  });
}

/**
 * The advice for `etcd-ts up`. It has no kubectl, so a user edits the manifest in `file` and the
 * folders in `dir`.
 */
export function localAdvice(file: string, dir: string): Advice {
  const manifest = file === '-' ? 'the manifest' : file;
  return {
    annotate: (_, key, value) =>
      `write ${key}: "${value}" below metadata.annotations in ${manifest}`,
    removeAnnotation: (_, key) => `remove ${key} from metadata.annotations in ${manifest}`,
    restore: () => `write spec.restore into ${manifest}`,
    giveUp: (_, flags) => `etcd-ts backup give-up DESTINATION ${flags.map(inShell).join(' ')}`,
    restoreBootstrapSource: (_, fields) =>
      `copy spec.bootstrap.restore to spec.restore in ${manifest}, and add ${JSON.stringify(fields)}`,
    createSecret: (_, name, key) => {
      const folder = inShell(join(dir, 'secrets', name));
      return `mkdir -p ${folder} && printf %s PASSWORD >${folder}/${inShell(key)}`;
    },
    edit: () => `edit ${manifest}`,
    resetRoot(cluster, isSecretMissing) {
      const { name, key } = rootSecret(cluster);
      const member = cluster.status?.members.find(({ isHealthy }) => isHealthy)?.name ?? 'MEMBER';
      const passwordFile = inShell(join(dir, 'secrets', name, key));
      const data = inShell(join(dir, member, 'data'));
      const reset = `etcd-ts db reset-root ${data} --root-password-file ${passwordFile}`;
      return isSecretMissing ? `${this.createSecret(cluster, name, key)} && ${reset}` : reset;
    },
    patch: (_, spec) => `write ${JSON.stringify(spec)} into the spec in ${manifest}`,
    etcdctl: (_, words) => `etcdctl ${words}`,
    top: () => 'etcd-ts top',
    describe: () => `read the members' logs in ${inShell(dir)}`,
    retainVolume: (_, folder) => `mv ${inShell(folder)} ANOTHER-PLACE`,
    deleteVolumes: (_, folders) => `rm -r ${folders.map(inShell).join(' ')}`,
    shellOnVolume: (_, member) => ({
      run: (script) => `(cd ${inShell(join(dir, member))} && ${script})`,
    }),
  };
}
