import { invocationCommand } from '../../base/system/invocation-command.ts';
import { inShell } from '../../base/text/in-shell.ts';
import { needsRootLogin, rootSecret, rootUser } from '../api/cluster/users.ts';
import { conditionIn } from '../api/conditions.ts';
import type { EtcdCluster, EtcdClusterStatus } from '../api/etcd-cluster.ts';
import { type MemberPlan, securedUrl } from '../core/member-plan.ts';
import { clientSecretName, tlsFiles } from '../resources/tls-names.ts';

/** The endpoints and credential files for a local client. */
export type ClientAccess = {
  readonly endpoints: readonly string[];
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly user?: string;
  readonly passwordFile?: string;
  /** A shell command that includes all of these settings. */
  readonly command: string;
};

/** Returns what a client needs to connect; undefined if clients need neither TLS nor a login. */
export function clientAccess(
  cluster: EtcdCluster,
  plans: readonly MemberPlan[],
  status: EtcdClusterStatus | undefined,
  folderOf: (secretName: string) => string,
): ClientAccess | undefined {
  const stages = plans.map(({ tls }) => tls?.client ?? 'plain');
  // While ports accept both schemes, show the one that will remain.
  const isNext = cluster.spec.tls?.client !== undefined && stages.every((one) => one === 'both');
  const isSecured = stages.includes('tls') || (stages.length > 0 && isNext);
  const auth = conditionIn(status, 'AuthReady');
  const isAsked = needsRootLogin({ ...cluster, status }) && auth?.status === 'True';
  if (!isSecured && !isAsked) return undefined;
  const urls = plans.map(({ clientUrl }) => clientUrl);
  const endpoints = isSecured ? urls.map(securedUrl) : urls;
  const file = (key: string): string => `${folderOf(clientSecretName(cluster))}/${key}`;
  const files = {
    cacert: file(tlsFiles.caBundle),
    cert: file(tlsFiles.certificate),
    key: file(tlsFiles.key),
  };
  const { name, key } = rootSecret({ ...cluster, status });
  const passwordFile = `${folderOf(name)}/${key}`;
  const flags = isSecured
    ? Object.entries(files).flatMap(([flag, path]) => [`--${flag}`, path])
    : [];
  const login = isAsked ? [`--user "${rootUser}:$(cat ${inShell(passwordFile)})"`] : [];
  return {
    endpoints,
    ...(isSecured && files),
    ...(isAsked && { user: rootUser, passwordFile }),
    command: [clientCommand(endpoints), ...flags.map(inShell), ...login].join(' '),
  };
}

/** The shell command prefix that reaches the cluster from any folder. */
export function clientCommand(endpoints: readonly string[]): string {
  const program = invocationCommand(process, process.cwd());
  return [...program, 'ctl', '--endpoints', endpoints.join(',')].map(inShell).join(' ');
}
