import type { V1Secret } from '@kubernetes/client-node';
import type { Clock } from '../../../../base/clock.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import type { Cause } from '../../../api/conditions.ts';
import { apiVersion, type EtcdCluster } from '../../../api/etcd-cluster.ts';
import type { EtcdRole } from '../../../api/users/etcd-role.ts';
import type { EtcdUser } from '../../../api/users/etcd-user.ts';
import { connectionKeys } from '../../../api/users/secret-copies.ts';
import type { SecretData } from '../../../kubernetes-client/copy-client.ts';
import { type ApiVerbs, SECRET_READ_MS } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import type { Platform } from '../../../platform.ts';
import { addedPatch } from '../../../resources/added-metadata.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { annotationKeys, clusterLabels } from '../../../resources/labels.ts';
import type { UserConnection } from '../connection.ts';

/**
 * Marks a Secret as belonging to the named EtcdUser. Unlike an owner reference, the annotation
 * survives a namespace's restore.
 */
const userAnnotation = 'etcd-ts.dev/connection-of';
/**
 * Secrets are not watched, so a Secret that was changed, deleted or refused is found after this
 * time.
 */
const RECHECK_MS = 60_000;
/**
 * The most Secrets that one reconcile pass checks, all at once. Secrets with new content come
 * first.
 */
const SECRETS_MAX = 32;

export type SecretWriterOptions = {
  readonly client: ApiVerbs<'get' | 'create' | 'mergePatch'>;
  readonly clock: Clock;
  readonly events: Pick<Platform, 'record'>;
  readonly assertMayAct: () => void;
};

/** `name` and `data` are absent if the Secret is not as wanted. */
type Outcome = { readonly name?: string; readonly data?: SecretData; readonly problem?: Cause };
type Check = Outcome & { readonly hash: string; readonly atMs: number };

class ForeignSecretError extends Error {}

/** Keeps the connection Secrets of one cluster's users. A failure stops no pass. */
export class ConnectionSecrets {
  readonly #options: SecretWriterOptions;
  /** The result of each Secret's last check, by the UID of its EtcdUser. */
  readonly #checks = new Map<string, Check>();
  /** Whether the last pass has left Secrets for the next pass to check. */
  isBehind = false;

  constructor(options: SecretWriterOptions) {
    this.#options = options;
  }

  nameFor({ metadata, status }: EtcdRole | EtcdUser): string | undefined {
    const check = this.#checks.get(metadata.uid);
    return check === undefined ? status?.connectionSecret : check.name;
  }

  /** What the user's Secret had at its last check, without the keys that others have added. */
  dataOf({ metadata }: EtcdUser): SecretData | undefined {
    return this.#checks.get(metadata.uid)?.data;
  }

  /** Why the user's Secret is missing or outdated. */
  problemOf({ metadata }: EtcdUser): Cause | undefined {
    return this.#checks.get(metadata.uid)?.problem;
  }

  async write(cluster: EtcdCluster, all: readonly UserConnection[]): Promise<void> {
    const { clock } = this.#options;
    const atMs = clock.monotonicMs();
    const uids = new Set(all.map(({ user }) => user.metadata.uid));
    for (const uid of this.#checks.keys()) if (!uids.has(uid)) this.#checks.delete(uid);
    const due = all
      .map((one) => {
        const { reclaimPolicy, secretTemplate = {} } = one.user;
        const hash = contentHash([one.texts, one.isComplete, reclaimPolicy, secretTemplate]);
        const last = this.#checks.get(one.user.metadata.uid);
        return { one, hash, ageMs: last?.hash === hash ? atMs - last.atMs : Number.MAX_VALUE };
      })
      .filter(({ ageMs }) => ageMs >= RECHECK_MS)
      .sort((a, b) => b.ageMs - a.ageMs);
    this.isBehind = due.length > SECRETS_MAX;
    const writes = due.slice(0, SECRETS_MAX).map(async ({ one, hash }) => {
      const outcome = await this.#check(cluster, one, hash);
      this.#checks.set(one.user.metadata.uid, { ...outcome, hash, atMs });
    });
    await Promise.all(writes);
  }

  async #check(cluster: EtcdCluster, wanted: UserConnection, hash: string): Promise<Outcome> {
    const { user, secretName } = wanted;
    const { client, events } = this.#options;
    let isRead = false;
    try {
      const at = { namespace: user.metadata.namespace, name: secretName };
      const limit = AbortSignal.timeout(SECRET_READ_MS);
      const found = await client.get<V1Secret>(resources.secret, at, limit);
      isRead = true;
      const stored = await this.#ensure(cluster, wanted, found);
      if (stored === undefined) return {};
      const own = connectionKeys.flatMap((key) =>
        stored[key] ? [[key, stored[key]] as const] : [],
      );
      return { name: secretName, data: Object.fromEntries(own) };
    } catch (error) {
      const message = `Secret ${secretName} is not written: ${messageOf(error)}`;
      await events.record(user, { type: 'Warning', reason: 'ActionFailed', message });
      const last = this.#checks.get(user.metadata.uid);
      // A failed read does not show that a Secret which was right a minute ago is wrong now.
      if (!isRead && last?.hash === hash) return last;
      const reason = error instanceof ForeignSecretError ? 'NameTaken' : 'SecretUnwritable';
      return { problem: { reason, message } };
    }
  }

  /** Resolves to the Secret's data if it exists. A key that was removed is null. */
  async #ensure(
    cluster: EtcdCluster,
    wanted: UserConnection,
    found: V1Secret | undefined,
  ): Promise<Readonly<Record<string, string | null | undefined>> | undefined> {
    const { client, assertMayAct } = this.#options;
    const { user, secretName, texts, isComplete } = wanted;
    const { namespace, name, uid } = user.metadata;
    const at = { namespace, name: secretName };
    if (found === undefined && !isComplete) return undefined;
    if (found !== undefined && found.metadata?.annotations?.[userAnnotation] !== name) {
      throw new ForeignSecretError('it exists, does not belong to this EtcdUser and is left alone');
    }
    const changes = Object.entries(texts)
      .map(([key, text]) => [key, text && Buffer.from(text).toString('base64')] as const)
      .filter(([key, value]) => value !== undefined && value !== (found?.data?.[key] ?? null));
    // With `Retain`, the etcd user outlives its EtcdUser, and so keeps its Secret.
    const ownerReferences =
      user.reclaimPolicy === 'Retain' ? [] : [{ apiVersion, kind: user.kind, name, uid }];
    const isOwnerRight = found?.metadata?.ownerReferences?.[0]?.uid === ownerReferences[0]?.uid;
    const added = addedChanges(user, found);
    const isAsAdded = Object.keys({ ...added.labels, ...added.annotations }).length === 0;
    if (changes.length === 0 && isOwnerRight && isAsAdded) return found?.data ?? {};
    const data = Object.fromEntries(changes);
    const labels = { ...added.labels, ...clusterLabels(cluster) };
    const annotations = { ...added.annotations, [userAnnotation]: name };
    const metadata = { ...at, labels, annotations, ownerReferences };
    assertMayAct();
    if (found === undefined) {
      // A Secret that does not exist has no key to remove, so no value is null.
      const secret = { apiVersion: 'v1', kind: 'Secret', metadata, data } as V1Secret;
      await client.create(resources.secret, secret);
    } else {
      const patch = { metadata: { ...metadata, uid: found.metadata?.uid }, data };
      await client.mergePatch(resources.secret, at, patch);
    }
    return { ...found?.data, ...data };
  }
}

/** The entries of `secretTemplate` that differ from the Secret's; null removes an entry. */
function addedChanges({ secretTemplate = {} }: EtcdUser, found: V1Secret | undefined) {
  const present = found?.metadata ?? {};
  const patch = addedPatch(secretTemplate, present.annotations?.[annotationKeys.added]);
  const differing = (part: 'labels' | 'annotations') =>
    Object.fromEntries(
      Object.entries(patch[part]).filter(
        ([key, value]) => value !== (present[part]?.[key] ?? null),
      ),
    );
  return { labels: differing('labels'), annotations: differing('annotations') };
}
