import { replaceCaAnnotation, type TlsPort } from '../../operator/api/cluster/tls.ts';
import { conditionIn } from '../../operator/api/conditions.ts';
import { readEtcdUser } from '../../operator/api/users/etcd-user.ts';
import { sourceSecrets, withRecordedTls } from '../../operator/features/tls/secret-names.ts';
import { caIds, caIdsToReplace } from '../../operator/features/tls/trust-record.ts';
import { userCertificatesOf } from '../../operator/features/users/user-certificates.ts';
import { resources } from '../../operator/kubernetes-client/resources.ts';
import { readCertificates } from '../../operator/resources/certificate-text.ts';
import { clientSecretName, tlsFiles } from '../../operator/resources/tls-names.ts';
import {
  type Cluster,
  findCluster,
  kubectlCommand,
  listForCluster,
  readSecret,
  requestChange,
} from '../cluster.ts';
import { type Command, type CommandContext, confirm, printLine, yesFlag } from '../command.ts';
import {
  done,
  followCluster,
  inProgress,
  type Progress,
  stalledCondition,
  waitFlags,
} from '../wait.ts';

const tlsPorts = ['client', 'peer'] as const;

export const replaceCa: Command = {
  name: 'replace-ca',
  usage: '[CLUSTER]',
  about: 'Replaces the CAs at once after a leak, and reissues their certificates',
  flags: [
    { name: 'client', type: 'bool', about: 'Only the CA of the client port' },
    { name: 'peer', type: 'bool', about: 'Only the CA between members' },
    yesFlag,
    ...waitFlags,
  ],
  async run(call) {
    const cluster = withRecordedTls(await findCluster(call));
    const chosen = chosenPorts(call, cluster);
    const ids = (await Promise.all(chosen.map((port) => oldCas(call, cluster, port)))).flat();
    const secrets = chosen.includes('client') ? await applicationSecrets(call, cluster) : [];
    const what = `${chosen.join(' and ')} CA of ${cluster.name}`;
    const effect = secrets.length > 0 ? ' Applications fail until they reload their Secrets.' : '';
    confirm(
      call,
      cluster.name,
      `every certificate of the ${what} stops working permanently.${effect}`,
    );
    // Keep the IDs of an earlier request, which the operator may not have seen yet.
    const pending = caIdsToReplace(cluster).filter((id) => trustedBy(cluster).includes(id));
    const value = [...new Set([...pending, ...ids])].join(',');
    await requestChange(call, cluster, { annotations: { [replaceCaAnnotation]: value } });
    try {
      await followCluster(call, cluster, (now) => progressOf(now, ids, what));
    } finally {
      if (secrets.length > 0) {
        const heading =
          'After the replacement, applications must reload these Secrets, or restart:';
        printLine(call, heading, ...secrets.map((name) => `  ${name}`));
      }
    }
  },
};

function chosenPorts({ flags }: CommandContext, { name, spec }: Cluster): readonly TlsPort[] {
  const named = tlsPorts.filter((port) => flags.isOn(port));
  const others = tlsPorts.filter((port) => spec.tls?.[port] && !flags.isGiven(port));
  const chosen = named.length > 0 ? named : others;
  if (chosen.length === 0) throw new Error(`${name} has no CA to replace: see its spec.tls`);
  return chosen;
}

/**
 * Returns the CAs to replace. If the operator makes the CAs, these are all of them. Otherwise they
 * are the CAs that the user's Secret or issuer no longer has.
 */
async function oldCas(
  call: CommandContext,
  cluster: Cluster,
  port: TlsPort,
): Promise<readonly string[]> {
  const { name, spec, status } = cluster;
  const source = spec.tls?.[port]?.source;
  if (source === undefined)
    throw new Error(`${name} has no ${port} CA: spec.tls.${port} is not set`);
  const { trusted = [] } = status.tlsAuthorities?.[port] ?? {};
  if (trusted.length === 0) {
    throw new Error(`the status of ${name} lists no ${port} CA: none is issued yet`);
  }
  if (source.kind === 'auto' && source.authoritySecret === undefined) return trusted;
  const names = sourceSecrets(cluster, port);
  const supplied = await Promise.all(names.map((secret) => casIn(call, secret)));
  const old = trusted.filter((id) => !supplied.flat().includes(id));
  if (old.length > 0) return old;
  const reissue = kubectlCommand(call, 'delete secret', ...names);
  const remedy =
    source.kind === 'cert-manager'
      ? `Give issuer ${source.issuer.name} a CA with a new key, and run "${reissue}"`
      : `Replace the old CA in Secret ${names.join()} by one with a new key`;
  throw new Error(
    `nothing was changed: the ${port} CA is not the operator's own. ` +
      `${remedy}. Then run this command again`,
  );
}

async function casIn(call: CommandContext, secret: string): Promise<readonly string[]> {
  const files = await readSecret(call, secret);
  const found = [tlsFiles.caBundle, tlsFiles.certificate].flatMap((file) =>
    readCertificates(files[file]?.toString() ?? ''),
  );
  if (found.length === 0)
    throw new Error(`nothing was changed: Secret ${secret} has no certificate yet`);
  return caIds(found);
}

async function applicationSecrets(
  call: CommandContext,
  cluster: Cluster,
): Promise<readonly string[]> {
  const users = (await listForCluster(call, cluster, resources.etcdUser)).map(readEtcdUser);
  return [
    clientSecretName(cluster),
    ...users.flatMap(({ status }) => status?.connectionSecret ?? []),
    ...userCertificatesOf(cluster, users).wanted.map(({ secretName }) => secretName),
  ];
}

function trustedBy({ spec, status }: Cluster): readonly string[] {
  return tlsPorts
    .filter((port) => spec.tls?.[port] !== undefined)
    .flatMap((port) => status.tlsAuthorities?.[port]?.trusted ?? []);
}

/**
 * With these reasons TLSReady is False, but the operator still keeps the members' Secrets up to
 * date.
 */
const harmless = ['Changing', 'Expiring', 'RenewalFailed'];

function progressOf(cluster: Cluster, ids: readonly string[], what: string): Progress | false {
  const { status, reason = '', message = '' } = conditionIn(cluster.status, 'TLSReady') ?? {};
  if (reason === 'ReplacingAuthority') return inProgress(message);
  if (status !== 'True' && !harmless.includes(reason))
    return !stalledCondition(cluster) && inProgress(message);
  if (trustedBy(withRecordedTls(cluster)).some((id) => ids.includes(id)))
    return inProgress('waiting for the operator');
  const silent = cluster.status.members
    .filter(({ isHealthy }) => !isHealthy)
    .map(({ name }) => name);
  const doubt =
    silent.length > 0 && cluster.spec.hibernate !== true
      ? ` Check ${silent.join(', ')}: a member that runs on an unreachable node keeps its old files.`
      : '';
  return done(`Replaced the ${what}.${doubt}`);
}
