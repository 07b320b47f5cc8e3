import type { PrefixUse } from '../../base/reports/fullness.ts';
import { bytesOf } from '../../base/text/go-text.ts';
import { CallError, hasEtcdError, isReplicaRefusal } from '../../client/call-error.ts';
import type { Connection } from '../../client/connection.ts';
import { memberEndpoints } from '../../client/endpoint.ts';
import { alarmName } from '../../proto/alarm-name.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import type { Member, StatusResponse } from '../../proto/generated/etcdserverpb.ts';
import type { ReplicaRecord } from '../../proto/generated/replicapb.ts';
import { Failure } from '../failure.ts';
import type { Session } from '../session/session.ts';
import type { ClusterView, MemberView } from './cluster-view.ts';

type Dialer = Pick<Session, 'connect' | 'settings'>;

/** One endpoint's response or error. */
type Probe = {
  readonly endpoint: string;
  readonly status: StatusResponse | undefined;
  /** Empty when it serves. */
  readonly error: string;
  readonly alarms: readonly { readonly memberID: bigint; readonly alarm: number }[];
  readonly members: readonly Member[] | undefined;
  readonly replica?: ReplicaRecord | undefined;
  /** Set if the endpoint responded. It stays open until all members have been queried. */
  readonly connection?: Connection;
};

/** The timeout for one round of requests to a member. */
const answerMs = 2_000;

/**
 * Queries the given endpoints, then the client URLs of any remaining members. Throws if no given
 * endpoint responds.
 */
export async function inspectCluster(
  session: Dialer,
  endpoints: readonly string[],
): Promise<ClusterView> {
  const given = await Promise.all(endpoints.map((endpoint) => probeEndpoint(session, endpoint)));
  const first = given.find(({ status }) => status !== undefined);
  if (first?.status === undefined) {
    const reasons = given.map(({ endpoint, error }) => `${endpoint}: ${error}`);
    throw new Error(reasons.join('\n'));
  }
  const list = given.find(({ members }) => members !== undefined)?.members ?? [];
  const found = await Promise.all(list.map((member) => probeMember(session, member, given)));
  const { login } = await session.settings();
  const probes = login === undefined ? found : await Promise.all(found.map(refreshed));
  for (const { connection } of [...given, ...found]) connection?.close();
  const alarms = [...given, ...probes].find((probe) => probe.alarms.length > 0)?.alarms ?? [];
  const viewOf = ({ ID, name, isLearner }: Member, probe: Probe): MemberView => ({
    id: ID,
    name,
    isLearner,
    endpoint: probe.endpoint,
    status: probe.status,
    error: probe.error,
    alarms: alarms.filter(({ memberID }) => memberID === ID).map(({ alarm }) => alarmName(alarm)),
  });
  const members = list.map((member, i) => viewOf(member, probes[i] as Probe));
  const replica = [...given, ...probes].find((probe) => probe.replica)?.replica;
  return { clusterId: first.status.header?.clusterId ?? 0n, members, ...(replica && { replica }) };
}

/** The quotas of key prefixes that the user may read. Go etcd has none, and refuses the call. */
export async function inspectQuotas(
  session: Dialer,
  { members }: ClusterView,
): Promise<readonly PrefixUse[]> {
  const member = members.find(({ status, error }) => status !== undefined && error === '');
  const connection = member && (await session.connect([member.endpoint]).catch(() => undefined));
  if (connection === undefined) return [];
  const asking = connection.call(methods.Top.Quotas, {}, Date.now() + answerMs);
  const answer = await asking.catch(() => undefined);
  connection.close();
  return answer?.quotas ?? [];
}

async function probeMember(
  session: Dialer,
  { ID, clientURLs }: Member,
  given: readonly Probe[],
): Promise<Probe> {
  const known = given.find(({ status }) => status?.header?.memberId === ID);
  if (known !== undefined) return known;
  let probe = silent('', 'it has no client URL');
  for (const url of memberEndpoints(clientURLs, await session.settings())) {
    probe = await probeEndpoint(session, url);
    const id = probe.status?.header?.memberId;
    if (id === ID) return probe;
    probe.connection?.close();
    // The address now belongs to a different member or cluster.
    if (id !== undefined) probe = silent(url, 'a different member answers there');
  }
  return probe;
}

function silent(endpoint: string, error: string): Probe {
  return { endpoint, status: undefined, error, alarms: [], members: undefined };
}

async function probeEndpoint(session: Dialer, endpoint: string): Promise<Probe> {
  let connection: Connection | undefined;
  try {
    connection = await session.connect([endpoint]);
    const deadline = Date.now() + answerMs;
    const status = await connection.call(methods.Maintenance.Status, {}, deadline);
    const [serving, alarms, members] = await Promise.all([
      askServing(connection, deadline),
      connection.call(methods.Maintenance.Alarm, {}, deadline).catch(() => undefined),
      connection.call(methods.Cluster.MemberList, { linearizable: false }, deadline),
    ]);
    const { members: list } = members;
    return {
      endpoint,
      status,
      ...serving,
      alarms: alarms?.alarms ?? [],
      members: list,
      connection,
    };
  } catch (error) {
    connection?.close();
    const call = error instanceof Failure ? error.cause : error;
    const hint = call instanceof CallError ? call.hint?.replace(/^.*?: /, '') : undefined;
    return silent(endpoint, hint ?? (error as Error).message);
  }
}

/**
 * Reads a serving member's status again after all logins. Each login is a log entry, so a member
 * queried earlier would appear to lag. The linearizable read waits until the member has applied all
 * logins.
 */
async function refreshed(probe: Probe): Promise<Probe> {
  const { connection } = probe;
  if (connection === undefined || probe.error !== '') return probe;
  const deadline = Date.now() + answerMs;
  const serving = await askServing(connection, deadline);
  const status = await connection
    .call(methods.Maintenance.Status, {}, deadline)
    .catch(() => probe.status);
  return { ...probe, ...serving, status };
}

/**
 * Tries a linearizable read. A replica (a read-only copy of another cluster) refuses such reads,
 * but only after its own quorum has answered, so that refusal also shows that the member serves.
 */
async function askServing(
  connection: Connection,
  deadline: number,
): Promise<Pick<Probe, 'error' | 'replica'>> {
  try {
    await connection.call(methods.KV.Range, { key: bytesOf('health') }, deadline);
    return { error: '' };
  } catch (error) {
    if (isReplicaRefusal(error)) {
      const asking = connection.call(
        methods.Replica.ReplicaState,
        { serializable: true },
        deadline,
      );
      return { error: '', replica: (await asking.catch(() => undefined))?.record };
    }
    const isLearner = hasEtcdError(error, 'NotSupportedForLearner');
    const isServing = isLearner || hasEtcdError(error, 'PermissionDenied');
    return { error: isServing ? '' : (error as Error).message };
  }
}
