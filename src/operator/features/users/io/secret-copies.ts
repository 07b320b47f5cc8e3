/**
 * Keeps the copies of the connection Secrets of one cluster's users. An owner reference cannot
 * cross namespaces, so the user's status is the only list of its copies. A copy is listed there
 * before it is written, and until it is deleted. So a crash leaves no copy that the next operator
 * does not know.
 *
 * Another namespace gets a copy only if it has consented, by an entry in a ConfigMap.
 */
import type { Clock } from '../../../../base/clock.ts';
import type { Log } from '../../../../base/log.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import { inShell } from '../../../../base/text/in-shell.ts';
import type { Cause } from '../../../api/conditions.ts';
import type { EtcdUser } from '../../../api/users/etcd-user.ts';
import {
  COPIES_MAX,
  type CopyStatus,
  consentConfigMap,
  mayExist,
  type SecretCopy,
} from '../../../api/users/secret-copies.ts';
import {
  type CopyClient,
  CopyReadError,
  type SecretData,
} from '../../../kubernetes-client/copy-client.ts';
import { hasStatus } from '../../../kubernetes-client/kubernetes-client.ts';
import type { ObjectName } from '../../../kubernetes-client/resources.ts';
import type { Platform } from '../../../platform.ts';
import { contentHash } from '../../../resources/content-hash.ts';
import { connectionSecretName } from '../connection.ts';

/** Neither Secrets nor ConfigMaps are watched, so each copy is checked again after this time. */
const RECHECK_MS = { delivered: 60_000, other: 10_000 };
/**
 * The most copies that one reconcile pass checks, all at once. Copies with new content come first.
 */
const CHECKS_MAX = 32;

export type SecretCopiesOptions = {
  /** The client that writes into other namespaces; absent outside Kubernetes. */
  readonly copyClient?: CopyClient | undefined;
  readonly clock: Clock;
  readonly log?: Log;
  readonly events: Pick<Platform, 'record'>;
  readonly assertMayAct: () => void;
};

type Copy = {
  readonly id: string;
  readonly user: EtcdUser;
  readonly at: ObjectName;
  /** The copy as the spec asks for it; undefined if the copy must be deleted. */
  readonly wanted: SecretCopy | undefined;
  readonly stored: CopyStatus | undefined;
};

/** `status` is undefined for a copy that has gone. */
type Check = {
  readonly status: CopyStatus | undefined;
  readonly hash: string;
  readonly atMs: number;
};

export class SecretCopies {
  readonly #options: SecretCopiesOptions;
  readonly #checks = new Map<string, Check>();
  /** Whether the last pass has left copies for the next pass to check. */
  isBehind = false;

  constructor(options: SecretCopiesOptions) {
    this.#options = options;
  }

  statusOf(user: EtcdUser): readonly CopyStatus[] {
    return copiesOf(user).flatMap(({ id, stored }) => {
      const check = this.#checks.get(id);
      return (check === undefined ? stored : check.status) ?? [];
    });
  }

  /** Why a copy is missing or outdated. */
  problemOf(user: EtcdUser): Cause | undefined {
    if (this.#options.copyClient === undefined) return undefined;
    const statuses = this.statusOf(user);
    for (const { state, message = '' } of statuses)
      if (state !== 'Delivered') return { reason: state, message };
    const isUnchecked = copiesOf(user).some(({ id, stored }) => !stored && !this.#checks.has(id));
    const message = 'the copies of its connection Secret have not been checked yet';
    return isUnchecked ? { reason: 'Delivering', message } : undefined;
  }

  /** `dataOf` gives a user's connection Secret, if it is known. A failure stops no pass. */
  async follow(
    users: readonly EtcdUser[],
    dataOf: (user: EtcdUser) => SecretData | undefined,
  ): Promise<void> {
    const { copyClient: client, clock } = this.#options;
    if (client === undefined) return;
    const atMs = clock.monotonicMs();
    const all = users.flatMap(copiesOf);
    const ids = new Set(all.map(({ id }) => id));
    for (const id of this.#checks.keys()) if (!ids.has(id)) this.#checks.delete(id);
    const due = all
      .map((copy) => {
        const data = copy.wanted && withKeys(dataOf(copy.user), copy.wanted.keys);
        const hash = contentHash([copy.wanted ?? '', data ?? '', mayExist(copy.stored)]);
        const last = this.#checks.get(copy.id);
        const waitMs = RECHECK_MS[last?.status?.state === 'Delivered' ? 'delivered' : 'other'];
        const lateMs = last?.hash === hash ? atMs - last.atMs - waitMs : Number.MAX_VALUE;
        return { copy, data, hash, last, lateMs };
      })
      .filter(({ lateMs }) => lateMs >= 0)
      .sort((a, b) => b.lateMs - a.lateMs);
    this.isBehind = due.length > CHECKS_MAX;
    const checks = due.slice(0, CHECKS_MAX).map(async ({ copy, data, hash, last }) => {
      const status = await this.#check(client, copy, data).catch((error: unknown) =>
        this.#afterFailure(copy, error, last?.hash === hash ? last.status : undefined),
      );
      this.#checks.set(copy.id, { status, hash, atMs });
      if (data && mayExist(status) && !mayExist(copy.stored)) this.isBehind = true;
      await this.#announce(copy, (last ?? { status: copy.stored }).status, status);
    });
    await Promise.all(checks);
  }

  async #check(
    client: CopyClient,
    { user, at, wanted, stored }: Copy,
    data: SecretData | undefined,
  ): Promise<CopyStatus | undefined> {
    const { assertMayAct } = this.#options;
    const { name } = user.metadata;
    const isListed = mayExist(stored);
    if (wanted !== undefined && isListed && data !== undefined) {
      const state = await client.write(name, at, data, assertMayAct);
      if (state === 'Delivered') return writtenStatus(at, wanted, data);
      const message = `Secret ${titleOf(at)} exists, is no copy for this EtcdUser and is left alone`;
      if (state === 'NameTaken') return unready(at, state, message);
    } else if (wanted !== undefined && (await client.hasConsent(name, at))) {
      const message = `Secret ${titleOf(at)} has yet to be written`;
      return isListed ? stored : unready(at, 'Delivering', message);
    }
    if (isListed) await client.remove(name, at, assertMayAct);
    return wanted && withoutConsent(user, at);
  }

  async #afterFailure(
    { user, at, wanted, stored }: Copy,
    error: unknown,
    unchanged: CopyStatus | undefined,
  ): Promise<CopyStatus | undefined> {
    const facts = { user: titleOf(user.metadata), copy: titleOf(at), error };
    // The status is the same for every namespace that has not consented, so it reveals nothing
    // about that namespace.
    if (!mayExist(stored)) {
      this.#options.log?.debug('could not read the consent to a copy of a Secret', facts);
      return withoutConsent(user, at);
    }
    const isRead = error instanceof CopyReadError;
    const isForbidden = hasStatus(isRead ? error.cause : error, 403);
    // The operator does not watch the namespace, or lost its rights when the namespace was deleted.
    // No retry helps.
    if (wanted === undefined && isForbidden) {
      const message = `the operator may not delete Secret ${titleOf(at)}: delete it, if it exists`;
      await this.#options.events.record(user, { type: 'Warning', reason: 'ActionFailed', message });
      return undefined;
    }
    // A failed read does not show that a copy which was right a minute ago is wrong now.
    if (isRead && !isForbidden && unchanged) return unchanged;
    const undone = wanted ? 'updated' : 'deleted';
    const message = `Secret ${titleOf(at)} is not ${undone}: ${messageOf(error)}`;
    return unready(at, 'SecretUnwritable', message);
  }

  async #announce({ user, at }: Copy, before?: CopyStatus, after?: CopyStatus): Promise<void> {
    const isDelivered = after?.state === 'Delivered' && before?.state !== 'Delivered';
    if (!isDelivered && (before?.state !== 'Delivered' || mayExist(after))) return;
    const [reason, how] = isDelivered
      ? ['SecretCopied', 'wrote']
      : ['CopyEnded', 'no longer keeps'];
    const message = `the operator ${how} Secret ${titleOf(at)}`;
    await this.#options.events.record(user, { type: 'Normal', reason, message });
  }
}

/**
 * The copies in the spec and in the status. With `Retain`, the etcd user outlives its EtcdUser, and
 * so keeps its copies.
 */
function copiesOf(user: EtcdUser): readonly Copy[] {
  const { metadata, secretCopies = [], reclaimPolicy, status } = user;
  if (metadata.isBeingDeleted && reclaimPolicy === 'Retain') return [];
  const stored = new Map(status?.secretCopies?.map((one) => [titleOf(one), one]));
  const copies = new Map<string, Copy>();
  const add = ({ namespace, name }: ObjectName, wanted?: SecretCopy): void => {
    const title = titleOf({ namespace, name });
    const copy = { id: `${metadata.uid} ${title}`, user, at: { namespace, name }, wanted };
    if (!copies.has(title)) copies.set(title, { ...copy, stored: stored.get(title) });
  };
  for (const one of metadata.isBeingDeleted ? [] : secretCopies) {
    const at = { name: connectionSecretName(user), ...one };
    // While deletions fail, new entries must not make the status grow without a bound.
    if (stored.size < 4 * COPIES_MAX || stored.has(titleOf(at))) add(at, one);
  }
  for (const one of stored.values()) add(one);
  return [...copies.values()];
}

function withKeys(data: SecretData | undefined, keys: SecretCopy['keys']): SecretData | undefined {
  if (data === undefined || keys === undefined) return data;
  const entries = Object.entries(keys).map(([key, source]) => [key, data[source]]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as SecretData;
}

/** A copy gets only the keys that exist. For example, a user with a certificate has no password. */
function writtenStatus(at: ObjectName, { keys = {} }: SecretCopy, data: SecretData): CopyStatus {
  const [, source] = Object.entries(keys).find(([key]) => !Object.hasOwn(data, key)) ?? [];
  if (source === undefined) return { ...at, state: 'Delivered' };
  const message = `Secret ${titleOf(at)} lacks a key: the connection Secret has no ${source}`;
  return unready(at, 'KeyMissing', message);
}

/**
 * The status of a copy whose namespace has not consented, with the command that consents. Each
 * entry of the consent ConfigMap has its own field manager, so the command keeps the other entries.
 */
function withoutConsent({ metadata }: EtcdUser, at: ObjectName): CopyStatus {
  const entry = `--from-literal=${at.name}=${titleOf(metadata)}`;
  const create = ['kubectl', '-n', at.namespace, 'create', 'configmap', consentConfigMap, entry];
  const manager = inShell(`--field-manager=${`etcd-ts-${at.name}`.slice(0, 128)}`);
  const message =
    `Secret ${titleOf(at)} needs the consent of its namespace, which the operator must watch. ` +
    `To give it: ${create.map(inShell).join(' ')} --dry-run=client -o yaml | ` +
    `kubectl apply --server-side ${manager} -f -`;
  return unready(at, 'ConsentMissing', message);
}

/** The state becomes the reason of the user's condition `Ready`. */
function unready(at: ObjectName, state: CopyStatus['state'], message: string): CopyStatus {
  return { ...at, state, message };
}

function titleOf({ namespace, name }: ObjectName): string {
  return `${namespace}/${name}`;
}
