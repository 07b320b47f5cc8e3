import { accessFinalizer, type DeclaredStatus } from '../api/users/declared-access.ts';
import type { DeclaredAccess } from '../core/observed/users.ts';
import type { Declared } from '../features/users/parse-declared.ts';
import type { Platform } from '../platform.ts';
import { readRecord, replaceFile } from './folder-files.ts';

/**
 * Holds a manifest's EtcdRoles and EtcdUsers in place of an API server. A file, without passwords,
 * persists them between runs of `etcd-ts up`. An object removed from the manifest stays in deletion
 * until it has been removed from etcd.
 */
export class DeclaredObjects {
  readonly #file: string;
  readonly #now: () => string;
  readonly #tell: (message: string) => void;
  #objects: readonly Declared[];

  constructor(file: string, now: () => string, tell: (message: string) => void) {
    this.#file = file;
    this.#now = now;
    this.#tell = tell;
    this.#objects = readRecord<Declared[]>(file, 'users and roles', Array.isArray) ?? [];
  }

  get all(): DeclaredAccess {
    return {
      roles: this.#objects.filter((one) => one.kind === 'EtcdRole'),
      users: this.#objects.filter((one) => one.kind === 'EtcdUser'),
      hasAllUsers: true,
    };
  }

  /** The problems that the user must fix. */
  get problems(): readonly string[] {
    const failing = this.#objects.filter(({ status }) => status?.conditions[0]?.status === 'False');
    return failing.flatMap((one) => verdictOf(one) ?? []);
  }

  /** Syncs with the manifest. A changed etcd name counts as a new object. */
  declare(wanted: readonly Declared[]): void {
    const next = wanted.map((one) => this.#declared(one));
    const uids = new Set(next.map(({ metadata }) => metadata.uid));
    const leaving = this.#objects
      .filter(({ metadata }) => !uids.has(metadata.uid))
      .map((one) => changed(one, { isBeingDeleted: true }));
    this.#save([...next, ...leaving]);
  }

  /** Supports only finalizers and status, which is all that the caller patches. */
  readonly mergePatch: Platform['objects']['mergePatch'] = (_, { name }, patch) => {
    const { metadata, status } = patch as {
      readonly metadata: { readonly uid: string; readonly finalizers?: readonly string[] };
      readonly status?: DeclaredStatus;
    };
    const before = this.#objects.find((one) => one.metadata.uid === metadata.uid);
    if (before === undefined) return Promise.reject(new Error(`${name} is not declared`));
    const verdict = status && verdictOf({ ...before, status });
    if (verdict !== undefined && verdict !== verdictOf(before)) this.#tell(verdict);
    const after = { ...before, ...(status && { status: withoutNulls(status) }) };
    const isReleased = metadata.finalizers?.length === 0 && before.metadata.isBeingDeleted;
    this.#save(
      this.#objects.flatMap((one) => (one !== before ? [one] : isReleased ? [] : [after])),
    );
    return Promise.resolve(after as never);
  };

  #declared(wanted: Declared): Declared {
    const etcdName = wanted.kind === 'EtcdRole' ? wanted.roleName : wanted.userName;
    const uid = JSON.stringify([wanted.kind, wanted.metadata.name, etcdName]);
    const before = this.#objects.find(({ metadata }) => metadata.uid === uid);
    const isSame = before !== undefined && specOf(before) === specOf(wanted);
    const generation = (before?.metadata.generation ?? 0) + (isSame ? 0 : 1);
    return changed(
      { ...wanted, status: before?.status },
      {
        uid,
        generation,
        createdAt: before?.metadata.createdAt ?? this.#now(),
        finalizers: [accessFinalizer],
        isBeingDeleted: false,
      },
    );
  }

  #save(objects: readonly Declared[]): void {
    const text = JSON.stringify(objects, undefined, 2);
    if (text === JSON.stringify(this.#objects, undefined, 2)) return;
    replaceFile(this.#file, `${text}\n`);
    this.#objects = objects;
  }
}

/**
 * One line on the object's state. Undefined while work is in progress, since events report those
 * steps.
 */
function verdictOf({ kind, metadata, status }: Declared): string | undefined {
  const [ready] = status?.conditions ?? [];
  if (ready === undefined || ready.status === 'Unknown' || ready.reason === 'Changing') {
    return undefined;
  }
  return `${kind} ${metadata.name}: ${ready.message}`;
}

function changed<T extends Declared>(one: T, metadata: Partial<Declared['metadata']>): T {
  return { ...one, metadata: { ...one.metadata, ...metadata } };
}

function specOf(one: Declared): string {
  return JSON.stringify({ ...one, metadata: undefined, status: undefined });
}

/** In a merge patch, null removes a field. */
function withoutNulls(status: DeclaredStatus): DeclaredStatus {
  const entries = Object.entries(status).filter(([, value]) => value !== null);
  return Object.fromEntries(entries) as DeclaredStatus;
}
