/**
 * Compares one object of a manifest with the stored one, for `kubectl etcd diff`. For a changed
 * EtcdCluster it adds a forecast: what the operator would do, found by simulation (forecast.ts).
 */

import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../base/text/error-text.ts';
import type { ClientAtRisk } from '../../operator/api/cluster/clients.ts';
import { willRequireAuth } from '../../operator/api/cluster/users.ts';
import { clusterKind, type EtcdCluster } from '../../operator/api/etcd-cluster.ts';
import { parseEtcdCluster } from '../../operator/api/parse.ts';
import { isMap } from '../../operator/api/unknown-fields.ts';
import {
  type ConnectedClient,
  connectedClients,
  cutOffBy,
} from '../../operator/features/clients/at-risk.ts';
import { withRecordedTls } from '../../operator/features/tls/secret-names.ts';
import { nameOf } from '../../operator/kubernetes-client/kubernetes-client.ts';
import { type Resource, resources } from '../../operator/kubernetes-client/resources.ts';
import { readClients } from '../clients.ts';
import { type Cluster, clusterOf, type StoredObject } from '../cluster.ts';
import type { CommandContext } from '../command.ts';
import { Admission } from './admission.ts';
import { accessChanges } from './client-access.ts';
import { type Forecast, forecast } from './forecast.ts';
import { declaredUsersOf, observe, settingsOf } from './observe.ts';
import { lastApplied, specsAfterAppliers } from './removals.ts';

type Consequences = Partial<Forecast> & {
  /** The clients that would be cut off. */
  readonly clients?: readonly ClientAtRisk[];
  /**
   * `by` names the changes whose effect on clients cannot be checked, such as a new NetworkPolicy.
   * `clients` then lists all connected clients.
   */
  readonly possiblyAffected?: {
    readonly by: readonly string[];
    readonly clients: readonly ConnectedClient[];
  };
  /** The members whose clients are not known. */
  readonly unaskedMembers?: readonly string[];
};

/**
 * The further fields that a real apply by this field manager would remove, although the dry run
 * keeps them.
 */
type Removal = { readonly manager: string; readonly fields: readonly string[] };

export type Difference = Consequences & {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** `unknown` is for a kind that the operator has nothing to do with. */
  readonly change: 'create' | 'update' | 'none' | 'unknown';
  /** The paths of the changed fields. Their values are left out, because they may be secret. */
  readonly fields: readonly string[];
  readonly removals?: readonly Removal[];
};

/** `applied` is the result of a dry run, and `all` are the objects of its manifest. */
export async function compare(
  context: CommandContext,
  applied: StoredObject,
  all: readonly StoredObject[],
): Promise<Difference> {
  const subject = { kind: applied.kind ?? '', ...nameOf(applied) };
  const resource = Object.values(resources).find(
    ({ apiVersion, kind }) => apiVersion === applied.apiVersion && kind === applied.kind,
  );
  if (resource === undefined) return { ...subject, change: 'unknown', fields: [] };
  const stored = await context.api.get<StoredObject>(resource, subject);
  const fields = stored ? changedPaths(contentOf(stored), contentOf(applied), []) : [];
  const removals = stored ? await removalsOf(context, resource, stored, applied) : [];
  const found = { ...subject, fields, ...(removals.length > 0 && { removals }) };
  if (stored && fields.length === 0)
    return { ...found, change: removals.length > 0 ? 'update' : 'none' };
  const difference = { ...found, change: stored ? 'update' : 'create' } as const;
  if (applied.kind !== clusterKind) return difference;
  const { namespace } = subject;
  const forward: CommandContext['forward'] = (pod, port, onError) =>
    context.forward(pod, port, onError, namespace);
  const call = { ...context, namespace, forward };
  return {
    ...difference,
    ...(await consequencesOf(call, stored && clusterOf(stored), applied, all)),
  };
}

/**
 * Tries each removal as a dry run, because the API server fills in defaults again, so a removed
 * field may not change at all.
 */
async function removalsOf(
  { api, flags }: CommandContext,
  resource: Resource,
  stored: StoredObject,
  applied: StoredObject,
): Promise<readonly Removal[]> {
  const mode = {
    isServerSide: flags.isOn('server-side'),
    fieldManager: flags.text('field-manager'),
  };
  const removals: Removal[] = [];
  for (const { manager, spec } of specsAfterAppliers(stored, applied, mode)) {
    if (isDeepStrictEqual(spec, applied.spec)) continue;
    const patch = [{ op: 'replace', path: '/spec', value: spec }];
    const result = await api
      .jsonPatch<StoredObject>(resource, nameOf(applied), patch, '', { dryRun: 'All' })
      .catch(() => ({ spec }));
    const fields = changedPaths(applied.spec, result.spec, ['spec']);
    if (fields.length > 0) removals.push({ manager, fields });
  }
  return removals;
}

/** Leaves out what kubectl and Helm add to every manifest. */
function contentOf(object: StoredObject): object {
  const { labels, annotations } = object.metadata ?? {};
  const isAdded = ([key, value]: [string, string]) =>
    key === lastApplied ||
    key.startsWith('meta.helm.sh/') ||
    (key === 'app.kubernetes.io/managed-by' && value === 'Helm');
  const own = (all: Record<string, string> = {}) =>
    Object.fromEntries(Object.entries(all).filter((entry) => !isAdded(entry)));
  const metadata = { labels: own(labels), annotations: own(annotations) };
  return { ...object, status: undefined, metadata };
}

function changedPaths(a: unknown, b: unknown, path: readonly string[]): readonly string[] {
  if (!isMap(a) || !isMap(b)) return isDeepStrictEqual(a, b) ? [] : [path.join('.')];
  const keys = Object.keys({ ...a, ...b }).sort();
  return keys.flatMap((key) => changedPaths(a[key], b[key], [...path, key]));
}

async function consequencesOf(
  call: CommandContext,
  before: Cluster | undefined,
  applied: StoredObject,
  all: readonly StoredObject[],
): Promise<Consequences> {
  const parsed = parseEtcdCluster(applied, 'stored');
  if (parsed.kind === 'refused') return { refusals: parsed.problems };
  const { cluster } = parsed;
  if ([cluster, before].some((one) => one?.spec.bootstrap?.adopt))
    return {
      notes: ['there is no forecast with spec.bootstrap.adopt; its plan is in status.takeover'],
    };
  const observed = await observe(call, cluster, all);
  const input = {
    cluster,
    observed,
    nowMs: call.clock.wallMs(),
    settings: settingsOf(before, observed),
  };
  const admission = new Admission(call);
  const found = await forecast(input, before, (now, action) => admission.refusalOf(now, action));
  const { notes = [], ...clients } = before
    ? await clientsOf(call, before, cluster, found, all)
    : {};
  const doubts = [
    before && doubtOf(before),
    observed.nodes === undefined &&
      found.members.length > 0 &&
      'you may not read the nodes, so every pod is assumed to find one',
  ].filter((text) => typeof text === 'string');
  return { ...found, ...clients, notes: [...found.notes, ...admission.notes, ...notes, ...doubts] };
}

function doubtOf({ metadata, status }: Cluster): string | undefined {
  if (status.observedGeneration !== metadata.generation)
    return 'the forecast starts from a status that is older than the stored spec';
  return (
    status.operation && `the forecast includes the operation under way: ${status.operation.kind}`
  );
}

async function clientsOf(
  call: CommandContext,
  before: Cluster,
  after: EtcdCluster,
  { members }: Forecast,
  all: readonly StoredObject[],
): Promise<Consequences> {
  if (before.status.phase === 'Hibernated') return { clients: [], unaskedMembers: [] };
  const endsConnections = members.some(({ action }) => action !== 'join' && action !== 'start');
  const notes: string[] = [];
  const { summaries, unknown } = await readClients(call, before).catch((error: unknown) => {
    notes.push(`no member was asked: ${messageOf(error)}`);
    return { summaries: [], unknown: before.status.members.map(({ name }) => name) };
  });
  const mayLackUser = summaries.some(({ groups }) => groups.some(({ lacksUser }) => lacksUser));
  const declaredUsers = mayLackUser ? await declaredUsersOf(call, after, all) : [];
  const { spec } = withRecordedTls({ ...after, status: before.status });
  const requiresAuth = willRequireAuth({ ...before, spec });
  const input = { spec, requiresAuth, summaries, declaredUsers, nowMs: call.clock.wallMs() };
  const by = accessChanges(before, after);
  return {
    clients: cutOffBy(input, endsConnections),
    ...(by.length > 0 && { possiblyAffected: { by, clients: connectedClients(summaries) } }),
    unaskedMembers: unknown,
    notes,
  };
}
