/**
 * The API calls of a takeover, which migrates an existing etcd StatefulSet to the operator. That
 * StatefulSet's members are the old members.
 */

import type {
  KubernetesObject,
  V1EndpointSlice,
  V1NetworkPolicy,
  V1PersistentVolumeClaim,
  V1Pod,
  V1Secret,
  V1Service,
  V1StatefulSet,
} from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import { hostPortText } from '../../../../base/net/proxy.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import { methods } from '../../../../proto/generated/descriptors.ts';
import type { Labels, Source } from '../../../api/cluster/takeover.ts';
import { rootUser } from '../../../api/cluster/users.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { isName } from '../../../api/name-rules.ts';
import { oversizeReason } from '../../../api/oversize.ts';
import { isPlanning } from '../../../core/lifecycle.ts';
import type { MemberView } from '../../../core/observed.ts';
import { haltReasonOf, isMoving } from '../../../core/state.ts';
import type { ReconcileSettings } from '../../../core/step.ts';
import {
  type ApiVerbs,
  hasStatus,
  ignoring,
  nameOf,
} from '../../../kubernetes-client/kubernetes-client.ts';
import { readPod } from '../../../kubernetes-client/read-objects.ts';
import {
  matching,
  type Resource,
  resourceOf,
  resources,
} from '../../../kubernetes-client/resources.ts';
import type { ClientOf } from '../../../member-client/member-client.ts';
import type { MemberTarget } from '../../../member-client/member-connections.ts';
import type { MemberCredentials } from '../../../member-client/member-credentials.ts';
import { readHash } from '../../../member-client/store-comparison.ts';
import { isAuthRefusal } from '../../../member-client/user-tokens.ts';
import type { Platform } from '../../../platform.ts';
import { annotationKeys, clusterSelector, selects } from '../../../resources/labels.ts';
import { ports } from '../../../resources/names.ts';
import { assertWithin } from '../bounds.ts';
import { takeoverOf, withInheritedSpec } from '../inherited-spec.ts';
import { isOldName, ownNames } from '../names.ts';
import type { ObservedTakeover, TakeoverAction, TakeoverChange } from '../observed.ts';
import { otherSecrets, secretText } from '../old-credentials.ts';
import { referencesOf } from '../old-settings.ts';
import { slotsOf } from '../progress.ts';
import { unownedObject, withSavedRecord } from '../safeguards.ts';
import { refusal, survey } from '../survey.ts';
import { withRefusedWrites } from './dry-run.ts';

export type Client = ApiVerbs<'get' | 'list' | 'create' | 'mergePatch' | 'delete'>;

/** A comparison of the voters' data hashes is valid for this long, and only for the same voters. */
const HASHES_FRESH_MS = 60_000;
/** A change that has failed is not retried for this long. */
const RETRY_MS = 5_000;
/** A failure is forgotten if its change is not tried again for this long. */
const FAILURE_KEPT_MS = 120_000;
/**
 * A change that is needed again this soon was undone, and counts as failed. Otherwise it would hold
 * up every repair for ever.
 */
const UNDONE_MS = 15_000;
const undone = 'an admission webhook or another controller undoes it at once';

/**
 * Reads and changes the objects of a takeover, and makes the old members known to the runner. These
 * objects lack our labels, so no cache has them. For any other cluster it makes no call.
 */
export function withTakeovers(
  inner: Platform,
  client: Client,
  clock: Clock,
  settings: ReconcileSettings,
): Platform {
  const old = new OldInstallation(client, clock);
  return {
    objects: inner.objects,
    copyClient: inner.copyClient,
    declared: inner.declared.bind(inner),
    mayAct: inner.mayAct.bind(inner),
    writeStatus: inner.writeStatus.bind(inner),
    execute: inner.execute.bind(inner),
    record: inner.record.bind(inner),
    credentials: old.credentials.bind(old),
    async prepare(stored) {
      const cluster = withInheritedSpec(await old.recall(stored));
      await old.read(cluster);
      return cluster;
    },
    async revokeWrites(cluster, found, time) {
      await inner.revokeWrites?.(cluster, found, time);
      await old.revokeStops(cluster, time);
    },
    snapshot(cluster, before) {
      const own = inner.snapshot(cluster, before);
      return { ...own, targets: [...own.targets, ...old.targets] };
    },
    async observe(cluster, views, clientOf) {
      const seen = await old.observe(views, clientOf);
      const own = await inner.observe(cluster, views, clientOf);
      if ('reason' in own) return own;
      const observed = { ...own, views: [], streams: [] };
      const input = { cluster, observed, nowMs: clock.wallMs(), settings };
      const takeover =
        seen?.survey && !haltReasonOf(cluster)
          ? await withRefusedWrites(input, seen, (write) => old.dryRun(cluster, write))
          : seen;
      const { container } = takeoverOf(cluster)?.source ?? takeover?.survey?.source ?? {};
      const oldPods = takeover?.pods.map((pod) => readPod(pod, false, container));
      return { ...own, takeover, oldPods };
    },
    intercept: (cluster, action, clientOf) =>
      action.kind === 'take-over'
        ? old.execute(cluster, action, clientOf)
        : inner.intercept?.(cluster, action, clientOf),
  };
}

class OldInstallation {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #failures = new Map<string, { why: string; firstMs: number; lastMs: number }>();
  #last = { what: '', ms: -Infinity };
  #hashes: (NonNullable<ObservedTakeover['hashes']> & { readonly untilMs: number }) | undefined;
  #seen: ObservedTakeover | undefined;
  #source: Source | undefined;
  #secrets: ReadonlyMap<string, Labels> = new Map();
  targets: readonly MemberTarget[] = [];

  constructor(client: Client, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** Restores the saved record to a confirmed takeover that has lost its status. */
  async recall(cluster: EtcdCluster): Promise<EtcdCluster> {
    const { namespace } = cluster.metadata;
    const { confirm, statefulSetRef } = cluster.spec.bootstrap?.adopt ?? {};
    const name = statefulSetRef?.name ?? '';
    if (!isPlanning(cluster) || !confirm || !isName(name)) return cluster;
    const record = await this.#safeguard(cluster, resources.secret);
    if (!record) return cluster;
    const [set, claims] = await Promise.all([
      this.#client.get<V1StatefulSet>(resources.statefulSet, { namespace, name }),
      this.#client.list(resources.volumeClaim, namespace, matching(clusterSelector(cluster))),
    ]);
    return withSavedRecord(cluster, record, set, claims.items.length > 0);
  }

  /**
   * Reads one of the objects of safeguards.ts. A foreign object of this name counts as absent, so
   * that the status reports the failed creation.
   */
  async #safeguard(cluster: EtcdCluster, resource: Resource) {
    const at = { namespace: cluster.metadata.namespace, name: ownNames(cluster).safeguard };
    const object = await this.#client.get(resource, at);
    return selects(clusterSelector(cluster), object?.metadata?.labels) ? object : undefined;
  }

  /**
   * Runs before the members are asked, so that their member list shows what the preStop hook of a
   * stopped old pod has done.
   */
  async read(cluster: EtcdCluster): Promise<void> {
    const { source, phase } = takeoverOf(cluster) ?? {};
    try {
      this.#seen =
        source || isPlanning(cluster) ? await this.#readObjects(cluster, source) : undefined;
    } catch (error) {
      // Without their pods' addresses the old members would count as down.
      if (isMoving(phase) && !hasStatus(error, 403)) throw error;
      const advice = hasStatus(error, 403)
        ? 'the operator’s chart needs --set rbac.takeover=true: '
        : '';
      const problem = `${advice}the old objects cannot be read: ${messageOf(error)}`;
      this.#seen = { pods: [], claims: [], services: [], copies: [], ...this.#seen, problem };
    }
    this.#source = source ?? this.#seen?.survey?.source;
    const hasOld = source === undefined || isMoving(phase);
    this.targets =
      hasOld && this.#source && this.#seen ? targetsOf(cluster, this.#source, this.#seen) : [];
  }

  /**
   * Makes any delayed write that would stop an old member fail. It gives a new resourceVersion to
   * the objects that such a write changes, and reads all objects again. A pod that the StatefulSet
   * keeps is never deleted, so it is not patched, and its owner finds no mark on it.
   */
  async revokeStops(cluster: EtcdCluster, time: string): Promise<void> {
    const { source, phase } = takeoverOf(cluster) ?? {};
    if (!source || !this.#seen || !isMoving(phase)) return;
    const { set, slots, kept } = slotsOf(source, this.#seen);
    const pods = slots.flatMap(({ ordinal, pod, returnPod }) =>
      set && ordinal < kept ? [returnPod] : [pod, returnPod],
    );
    const patch = { metadata: { annotations: { [annotationKeys.writesRevokedAt]: time } } };
    for (const object of [set, ...pods].filter((one) => one !== undefined)) {
      // An object that is gone, or has a new version already, refuses the late write too.
      await this.#write(cluster, { do: 'patch', object, patch }).catch(ignoring(404, 409));
    }
    await this.read(cluster);
  }

  async observe(
    views: readonly MemberView[],
    clientOf: ClientOf,
  ): Promise<ObservedTakeover | undefined> {
    if (this.#seen === undefined) return undefined;
    const nowMs = this.#clock.monotonicMs();
    for (const [what, { lastMs }] of this.#failures)
      if (nowMs - lastMs >= FAILURE_KEPT_MS) this.#failures.delete(what);
    return {
      ...this.#seen,
      users: this.#seen.survey && (await usersOf(views, clientOf)),
      hashes: nowMs < (this.#hashes?.untilMs ?? 0) ? this.#hashes : undefined,
      failures: new Map(
        [...this.#failures].map(([what, { why, firstMs, lastMs }]) => [
          what,
          { why, forMs: lastMs - firstMs, isBackingOff: nowMs - lastMs < RETRY_MS },
        ]),
      ),
    };
  }

  /** The operator logs in as root: adding a user of its own would make every issued JWT stale. */
  credentials(cluster: EtcdCluster, name: string, own: MemberCredentials): MemberCredentials {
    const source = this.#source;
    if (source === undefined) return own;
    const { root } = ownNames(cluster);
    const { login, copies } = source;
    const { client } = source.tls;
    const [copied, original, certificate, key] = [
      { name: root, key: 'password' },
      copies[root]?.['password'],
      login?.certificate,
      login?.key,
    ].map((at) => secretText(this.#secrets, at));
    const password = copies[root] && (copied ?? original);
    const tls = client &&
      isOldName(source, name) && {
        ...own.tls,
        caBundle: client.caBundle,
        serverName: client.serverName,
        ...(certificate && key && { certificate, key }),
      };
    return { ...(password && { user: { name: rootUser, password } }), ...own, ...(tls && { tls }) };
  }

  /** Resolves to false if the object has changed since it was read. */
  async execute(
    cluster: EtcdCluster,
    action: TakeoverAction,
    clientOf: ClientOf,
  ): Promise<boolean> {
    try {
      await (action.do === 'compare'
        ? this.#compare(action, clientOf)
        : this.#write(cluster, action));
    } catch (error) {
      if (hasStatus(error, 409) && action.do !== 'create') return false;
      this.#failed(action.what, messageOf(error));
      throw error;
    }
    const { what } = action;
    const ms = this.#clock.monotonicMs();
    const { why, lastMs = 0 } = this.#failures.get(what) ?? {};
    const doneMs = why === undone ? lastMs : this.#last.what === what ? this.#last.ms : -Infinity;
    if (action.do !== 'compare' && ms - doneMs < UNDONE_MS) this.#failed(what, undone);
    else this.#failures.delete(what);
    this.#last = { what, ms };
    return true;
  }

  /**
   * A dry run names no resourceVersion, because a conflict would be reported before admission runs.
   * A plan deletes nothing.
   */
  async dryRun(cluster: EtcdCluster, write: TakeoverChange): Promise<KubernetesObject | undefined> {
    if (write.do === 'compare' || write.do === 'delete') return undefined;
    const object = write.do === 'copy-secret' ? this.#copy(cluster, write) : write.object;
    const resource = resourceOf(object.kind);
    const options = { dryRun: 'All' } as const;
    return await (write.do === 'patch'
      ? this.#client.mergePatch(resource, nameOf(object), write.patch, '', options)
      : this.#client.create(resource, object, undefined, options));
  }

  #failed(what: string, why: string): void {
    const lastMs = this.#clock.monotonicMs();
    const { firstMs = lastMs } = this.#failures.get(what) ?? {};
    this.#failures.set(what, { why, firstMs, lastMs });
  }

  #write(cluster: EtcdCluster, action: Exclude<TakeoverChange, { do: 'compare' }>) {
    if (action.do === 'copy-secret')
      return this.#client.create(resources.secret, this.#copy(cluster, action));
    const { object } = action;
    const resource = resourceOf(object.kind);
    const { uid = '', resourceVersion } = object.metadata ?? {};
    if (action.do === 'patch') {
      const metadata = { ...action.patch.metadata, uid, resourceVersion };
      return this.#client.mergePatch(resource, nameOf(object), { ...action.patch, metadata });
    }
    return action.do === 'create'
      ? this.#client.create(resource, object)
      : this.#client.delete(resource, nameOf(object), { uid, resourceVersion });
  }

  /**
   * A copied Secret has no owner, because volumes that outlive the cluster are useless without it.
   */
  #copy(
    cluster: EtcdCluster,
    { name, from }: Extract<TakeoverChange, { do: 'copy-secret' }>,
  ): V1Secret {
    const data: Record<string, string> = {};
    for (const [key, at] of Object.entries(from)) {
      const text =
        key === 'password' ? secretText(this.#secrets, at) : this.#secrets.get(at.name)?.[at.key];
      if (text === undefined) throw new Error(`Secret ${at.name} has no key ${at.key}`);
      data[key] = Buffer.from(text).toString('base64');
    }
    return { ...unownedObject(cluster, 'Secret', name), data };
  }

  async #compare(
    { names, revision, voters }: Extract<TakeoverAction, { do: 'compare' }>,
    clientOf: ClientOf,
  ): Promise<void> {
    const answers = await Promise.all(
      names.map(async (name) => {
        const answer = await readHash(clientOf(name), revision);
        if (answer === undefined) throw new Error(`${name} has no address`);
        return { ...answer, name };
      }),
    );
    if (new Set(answers.map(({ compactRevision }) => compactRevision)).size > 1)
      throw new Error('a compaction is under way');
    const isEqual = new Set(answers.map(({ hash }) => hash)).size === 1;
    const difference = isEqual
      ? ''
      : `at revision ${revision}: ${answers.map(({ name, hash }) => `${name} ${hash}`).join(', ')}`;
    this.#hashes = { voters, difference, untilMs: this.#clock.monotonicMs() + HASHES_FRESH_MS };
  }

  async #readObjects(cluster: EtcdCluster, source: Source | undefined): Promise<ObservedTakeover> {
    const { namespace } = cluster.metadata;
    const name = source?.name ?? cluster.spec.bootstrap?.adopt?.statefulSetRef.name ?? '';
    const get = <T extends KubernetesObject>(resource: Resource, one: string) =>
      this.#client.get<T>(resource, { namespace, name: one });
    const list = async <T extends KubernetesObject>(resource: Resource, labels: Labels = {}) =>
      (await this.#client.list<T>(resource, namespace, matching(labels))).items;
    // The Secrets come first, because the operator needs root's password even without the rights
    // for a takeover.
    if (source !== undefined)
      this.#secrets = await this.#contents(resources.secret, namespace, secretNames(source));
    const [stored, aliases, statefulSet, hookJob, services, anchor, record] = await Promise.all([
      get(resources.etcdCluster, cluster.metadata.name),
      get<V1EndpointSlice>(resources.endpointSlice, ownNames(cluster).aliases),
      get<V1StatefulSet>(resources.statefulSet, name),
      source?.hookJob === undefined ? undefined : get(resources.job, source.hookJob),
      list<V1Service>(resources.service),
      source && this.#safeguard(cluster, resources.configMap),
      source && this.#safeguard(cluster, resources.secret),
    ]);
    if (stored?.metadata?.uid !== cluster.metadata.uid) throw new Error('the EtcdCluster is gone');
    const selector = source?.selector ?? statefulSet?.spec?.selector.matchLabels;
    const pods = selector ? await list<V1Pod>(resources.pod, selector) : [];
    // Claims that were made by hand lack the StatefulSet's labels.
    const hasOld = !source || isMoving(takeoverOf(cluster)?.phase);
    const claims = hasOld ? await list<V1PersistentVolumeClaim>(resources.volumeClaim) : [];
    const seen = {
      stored,
      aliases,
      statefulSet,
      hookJob,
      services,
      anchor,
      record,
      pods,
      claims,
      copies: [...this.#secrets.keys()],
    };
    if (source !== undefined) return seen;
    if (statefulSet === undefined)
      return {
        ...seen,
        survey: refusal(`there is no StatefulSet ${name} in namespace ${namespace}`),
      };
    const why = oversizeReason(statefulSet.spec);
    if (why !== undefined) throw new Error(`StatefulSet ${name} ${why}`);
    assertWithin('replicas', statefulSet.spec?.replicas ?? 1);
    const references = referencesOf(statefulSet);
    const [secrets, configMaps, policies] = await Promise.all([
      this.#contents(resources.secret, namespace, [
        ...references.secrets,
        ...otherSecrets(cluster, name),
      ]),
      this.#contents(resources.configMap, namespace, references.configMaps),
      list<V1NetworkPolicy>(resources.networkPolicy),
    ]);
    this.#secrets = secrets;
    return {
      ...seen,
      survey: survey(cluster, { statefulSet, pods, services, policies, secrets, configMaps }),
    };
  }

  async #contents(
    resource: Resource,
    namespace: string,
    names: readonly string[],
  ): Promise<ReadonlyMap<string, Labels>> {
    assertWithin('Secrets or ConfigMaps', new Set(names).size);
    const found = await Promise.all(
      [...new Set(names)].map((name) => this.#client.get<V1Secret>(resource, { namespace, name })),
    );
    for (const one of found)
      assertWithin('keys in a Secret or ConfigMap', Object.keys(one?.data ?? {}).length);
    const decoded = (text: string) =>
      resource === resources.configMap ? text : Buffer.from(text, 'base64').toString();
    return new Map(
      found
        .filter((one) => one !== undefined)
        .map(({ metadata, data = {} }) => [
          metadata?.name ?? '',
          Object.fromEntries(Object.entries(data).map(([key, text]) => [key, decoded(text)])),
        ]),
    );
  }
}

function secretNames({ copies, login }: Source): readonly string[] {
  const originals = [...Object.values(copies), { ...login }].flatMap((keys) => Object.values(keys));
  return [...Object.keys(copies), ...originals.map(({ name }) => name)];
}

/**
 * The old pods to call. A pod that the operator has stopped for good, but that the StatefulSet's
 * owner has started again, is left out: it may be another cluster.
 */
function targetsOf(
  cluster: EtcdCluster,
  source: Source,
  seen: ObservedTakeover,
): readonly MemberTarget[] {
  const { slots, kept } = slotsOf(source, seen);
  return slots.flatMap(({ name: memberName, ordinal, pod, returnPod }) => {
    const { metadata, status } = returnPod ?? (ordinal < kept ? pod : undefined) ?? {};
    const address = status?.podIP;
    if (!address) return [];
    const authority = hostPortText({ host: address, port: ports.client });
    const endpoint = `${source.tls.client ? 'https' : 'http'}://${authority}`;
    const peerUrl = source.members[ordinal]?.peerUrl;
    const expected = peerUrl
      ? { peerUrl, clusterId: BigInt(`0x${cluster.status?.clusterID}`) }
      : undefined;
    const podUid = metadata?.uid ?? '';
    return [{ memberName, expected, podUid, endpoint, isRunning: true, isForeign: true }];
  });
}

/**
 * Finds out whether the old etcd has authentication on, and whether it accepts the operator as
 * root. Listing users shows that, because only root may do so, whereas etcd 3.5 shows its members
 * to all.
 */
async function usersOf(
  views: readonly MemberView[],
  clientOf: ClientOf,
): Promise<ObservedTakeover['users']> {
  const able = views.find(
    (view) => view.kind === 'reported' && view.report.memberList?.isConfirmed,
  );
  const client = able && clientOf(able.memberName);
  if (client === undefined) return undefined;
  try {
    await client.read(methods.Auth.UserList, {});
    return { areOn: (await client.read(methods.Auth.AuthStatus, {})).enabled };
  } catch (error) {
    return isAuthRefusal(error) ? { refusal: messageOf(error) } : undefined;
  }
}
