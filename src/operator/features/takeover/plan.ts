import type { Source, TakeoverStatus } from '../../api/cluster/takeover.ts';
import { alarmsOf } from '../../core/alarms.ts';
import { withReason } from '../../core/member-reason.ts';
import { hasQuorum, isHealthy } from '../../core/state.ts';
import type { PlanInput } from '../../core/step.ts';
import { inheritedSpecOf } from './inherited-spec.ts';
import { oldName, ownNames } from './names.ts';
import { slotsOf } from './progress.ts';
import { refusal } from './survey.ts';

export type Plan = Omit<TakeoverStatus, 'phase' | 'since' | 'whatNext'>;

/**
 * The plan of a takeover, which migrates an existing etcd StatefulSet to the operator. It adds what
 * the members report to what survey.ts has read from the objects. The plan has a `source`, the
 * record of that StatefulSet, once the takeover may begin.
 */
export function planOf(input: PlanInput): Plan {
  const { cluster, observed, state } = input;
  const { problem, survey, users } = observed.takeover ?? {};
  const { source, ...said } =
    problem === undefined && survey ? survey : refusal(problem ?? 'a takeover needs Kubernetes');
  const clusterID = state.clusterId?.toString(16) ?? '';
  if (source === undefined) return { ...said, clusterID, steps: [] };
  const confirm = cluster.spec.bootstrap?.adopt?.confirm?.replace(/^0+(?=.)/, '');
  const obstacles = [...said.obstacles, ...memberObstacles(input, source)];
  if (confirm && clusterID && confirm !== clusterID)
    obstacles.push(`confirm is ${confirm}, but this is cluster ${clusterID}`);
  const hasUsers = users !== undefined && 'areOn' in users && users.areOn;
  const isByCertificate = hasUsers && source.copies[ownNames(cluster).root] === undefined;
  const hasSimpleTokens =
    hasUsers && !source.options.some((one) => one.startsWith('--auth-token=jwt'));
  const isOpen = users !== undefined && 'areOn' in users && !users.areOn;
  const needsPassword = !isOpen && source.copies[ownNames(cluster).root] !== undefined;
  const { name: own } = cluster.metadata;
  const isConfirmed = obstacles.length === 0 && confirm === clusterID;
  return {
    clusterID,
    obstacles,
    steps: stepsOf(input, source, needsPassword),
    carriedSpec: inheritedSpecOf(cluster, source),
    found: lines(
      ...said.found,
      ...state.members.map((one) => `member ${one.name}, etcd ${one.report?.version ?? 'unknown'}`),
      hasUsers && 'authentication is on',
    ),
    carriedOver: lines(
      ...said.carriedOver,
      isByCertificate &&
        `root's login by certificate: those in Secrets ${own}-server-tls and ${own}-client-tls name root`,
    ),
    dropped: lines(
      ...said.dropped,
      hasSimpleTokens &&
        'simple tokens, which live in the memory of a member: clients log in again',
    ),
    ...(isConfirmed && { source: recorded(input, source, isByCertificate) }),
  };
}

/** Returns the given lines, without those that are false or undefined. */
function lines(...all: readonly (string | false | undefined)[]): string[] {
  return all.flatMap((one) => one || []);
}

function recorded(
  { state, observed }: PlanInput,
  source: Source,
  isByCertificate: boolean,
): Source {
  const { peer, client } = source.tls;
  const slots = observed.takeover && slotsOf(source, observed.takeover).slots;
  const members = state.members.map((_, ordinal) => {
    const listed = state.list?.find(({ name }) => name === oldName(source, ordinal));
    const claimUid = slots?.[ordinal]?.claim?.metadata?.uid;
    const id = listed?.id.toString(16) ?? '';
    return { id, peerUrl: listed?.peerUrls[0] ?? '', ...(claimUid && { claimUid }) };
  });
  const raftIndex = Math.min(...state.members.map(({ report }) => report?.raftAppliedIndex ?? 0));
  const tls = {
    peer,
    client: client && isByCertificate ? { ...client, commonName: 'root' } : client,
  };
  return { ...source, members, raftIndex, tls };
}

function memberObstacles({ observed, state }: PlanInput, source: Source): readonly string[] {
  const { statefulSet, users } = observed.takeover ?? {};
  const names = Array.from({ length: statefulSet?.spec?.replicas ?? 1 }, (_, at) =>
    oldName(source, at),
  );
  if (observed.workloads.length + observed.volumes.length + observed.keptVolumes.length > 0) {
    return [
      'this EtcdCluster has members or volumes already: give it another name, or remove spec.bootstrap.adopt to run them',
    ];
  }
  if (state.isLoginRefused || (users && 'refusal' in users)) {
    const why = users && 'refusal' in users ? ` (${users.refusal})` : '';
    return [
      `etcd does not accept the operator as root${why}: set rootPasswordSecretRef or clientSecretRef in spec.bootstrap.adopt`,
    ];
  }
  if (state.clusterIdConflict)
    return [`the pods are different clusters (${state.clusterIdConflict}): repair that first`];
  if (!hasQuorum(state) || users === undefined) {
    const silent = observed.views.flatMap((view) =>
      'reason' in view ? [`; ${view.memberName}: ${view.reason}`] : [],
    );
    return [`no quorum of the old members answers the operator${silent.join('')}`];
  }
  const ofMembers = state.members
    .filter(({ listed }) => listed)
    .flatMap((member) => {
      const { name, listed, report, isLearner } = member;
      const [url = '', other] = listed?.peerUrls ?? [];
      const start = `${source.tls.peer ? 'https' : 'http'}://${name}.${source.headless}`;
      if (!names.includes(name) || listed?.name !== name)
        return `member ${listed?.name || name} is not named after a pod of the StatefulSet: remove or rename it`;
      if (other || !url.startsWith(start))
        return `${name} needs one peer URL, which begins with ${start}: etcdctl member update`;
      if (isLearner) return `${name} is a learner: promote it`;
      if (!isHealthy(member)) return `${withReason(member)}: repair it first`;
      return /^3\.[567]\./.test(report?.version ?? '')
        ? []
        : `${name} runs etcd ${report?.version}: 3.5, 3.6 or 3.7 is needed`;
    });
  return [
    ...ofMembers,
    ...names
      .filter((name) => !state.members.some((one) => one.name === name && one.listed))
      .map((name) => `pod ${name} is not a member: repair it first`),
    ...alarmsOf(state).map(
      ({ memberName, alarm }) => `${memberName} has the alarm ${alarm}: resolve it first`,
    ),
  ];
}

function stepsOf(
  { cluster, state }: PlanInput,
  { name, services, hookJob, headless }: Source,
  needsPassword: boolean,
): readonly string[] {
  const all = services.map((one) => one.name);
  const ofClients = all.filter((one) => one !== headless).join(', ');
  return lines(
    'you pause whatever applies the old manifests by itself, such as Argo CD or Flux',
    `if the cluster's DNS is kube-dns (GKE's default) and not CoreDNS, you first point clients that dial single pods at a Service: kube-dns reads only Endpoints, so names such as ${name}-0.${headless} end with their pods`,
    `Secrets are copied; StatefulSet ${name} gets a finalizer; Services ${all.join(', ')} are marked to be kept`,
    hookJob && `a suspended Job takes the name ${hookJob}, so that an upgrade cannot run that hook`,
    cluster.spec.bootstrap?.adopt?.backup
      ? `EtcdBackup ${ownNames(cluster).backup} is made and verified`
      : 'NO backup is made: set spec.bootstrap.adopt.backup for one',
    needsPassword &&
      "if the quorum is lost while members move, no backup can be made then, because a login with a password needs a quorum: you would have to copy an old member's database file by hand",
    `${Math.max(cluster.spec.size, 2)} members join on new volumes, each as a learner first, and hold the cluster's version`,
    state.members.length === 3 &&
      'four members vote for a while, twice: a node that has two of them must not fail then, and status.warnings names it',
    ofClients && `hashes are compared, and Service ${ofClients} selects the new members`,
    `the old pods stop one by one, each after a comparison of hashes; their names in ${headless} lead to the new members, and their volumes stay`,
    'you take etcd out of the old release and set finish, or you set giveBack',
  );
}
