/** Defragmentations and compactions take minutes, so a limited number run in the background. */

import { methods } from '../../../../proto/generated/descriptors.ts';
import { AlarmType } from '../../../../proto/generated/etcdserverpb.ts';
import type { Action, ActionOf } from '../../../core/action.ts';
import type { ReconcileResult } from '../../../core/pass.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { callMembers, disarm } from '../../../member-client/member-actions.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';
import type { ObservedStoreWork } from '../observed.ts';
import { readContents } from './read-contents.ts';

type StoreAction = ActionOf<'defragment' | 'compact'>;
type Kind = StoreAction['kind'];

/**
 * How many defragmentations and compactions may run at once, across all clusters. Each takes one of
 * these places. A defragmentation copies a database, and clusters often share their disks and one
 * schedule. A compaction ends an outage, so compactions have places of their own. No namespace gets
 * more than half of the places.
 */
const PLACES: Readonly<Record<Kind, number>> = { defragment: 8, compact: 32 };

type Job = { readonly owner: StoreWork; readonly action: StoreAction; isStarted: boolean };

/** The state that all clusters of one operator share. */
export class FleetWork {
  readonly jobs = new Set<Job>();
  /** The clusters whose defragmentation is held back, the earliest first. */
  readonly waiting = new Set<StoreWork>();
}

/** The timeout for work on a whole store, which allows for a slow disk. */
const STORE_TIMEOUT_MS = 600_000;

export function maintenanceIo(context: Context): FeatureIo {
  const { fleet, log, named, members, onChange } = context;
  const { KV, Maintenance } = methods;
  const work = new StoreWork(fleet.the(FleetWork), context.cluster().metadata.namespace, onChange);
  // The reconcile pass has ended by then, so a failure can only be logged.
  const failed = (error: unknown) => log.warn('maintenance failed', { ...named, error });
  return {
    observe: async (soFar) => ({ storeContents: await readContents(soFar, members.clientOf) }),
    recall: () => ({ storeWork: work.observe() }),
    planned: (result) => work.reserve(result),
    claim: (batch) => work.start(batch, () => context.executeAll(batch).catch(failed)),
    execute: {
      compact: (action) => {
        const request = { revision: action.revision, physical: true };
        const call = (one: MemberCalls) => one.change(KV.Compact, request, STORE_TIMEOUT_MS);
        return callMembers(action, members.clientOf, call, 'Compacted');
      },
      defragment: (action) =>
        callMembers(action, members.clientOf, (one) =>
          one.change(Maintenance.Defragment, {}, STORE_TIMEOUT_MS),
        ),
      'disarm-alarm': (action) => disarm(action, AlarmType.NOSPACE, members.clientOf),
    },
    end: () => work.releaseUnused(),
    close: () => work.close(),
  };
}

/** Runs one cluster's defragmentations and compactions. */
export class StoreWork {
  readonly #fleet: FleetWork;
  readonly #namespace: string;
  readonly #wake: () => void;

  constructor(fleet: FleetWork, namespace: string, wake: () => void) {
    this.#fleet = fleet;
    this.#namespace = namespace;
    this.#wake = wake;
  }

  observe(): ObservedStoreWork {
    const actions = this.#jobs.map(({ action }) => action);
    return {
      defragmenting: actions.find((action) => action.kind === 'defragment')?.memberName,
      isCompacting: actions.some(({ kind }) => kind === 'compact'),
      isHeldBack: {
        defragment: this.#isHeldBack('defragment'),
        compact: this.#isHeldBack('compact'),
      },
    };
  }

  /**
   * Takes the places that a plan needs. It must follow `observe` without an await: the status is
   * about to record the work as done, so no other cluster may take the place meanwhile.
   */
  reserve({ actions, status }: Pick<ReconcileResult, 'actions' | 'status'>): void {
    const isQueued = status.queuedOperations?.some(({ kind }) => kind === 'Defragment');
    if (isQueued && this.#isHeldBack('defragment')) this.#fleet.waiting.add(this);
    else this.#fleet.waiting.delete(this);
    for (const action of actions) {
      if (action.kind === 'defragment' || action.kind === 'compact')
        this.#fleet.jobs.add({ owner: this, action, isStarted: false });
    }
  }

  /**
   * Starts `batch`, a list of planned actions, in the background. Returns false, and runs nothing,
   * if the batch has no defragmentation or compaction. `run` must not reject.
   */
  start(batch: readonly Action[], run: () => Promise<unknown>): boolean {
    const job = this.#jobs.find(({ action }) => batch.includes(action));
    if (job === undefined) return false;
    job.isStarted = true;
    void run().finally(() => {
      if (this.#release(job)) this.#wake();
    });
    return true;
  }

  /** Frees the places of a pass that has ended, perhaps by failing, before its work began. */
  releaseUnused(): void {
    for (const job of this.#jobs) if (!job.isStarted) this.#release(job);
  }

  close(): void {
    this.#fleet.waiting.delete(this);
    for (const job of this.#jobs) this.#release(job);
  }

  /**
   * Frees a place and wakes a waiting cluster. If that cluster no longer needs the place, the next
   * passes of the other clusters find it.
   */
  #release(job: Job): boolean {
    const { jobs, waiting } = this.#fleet;
    if (!jobs.delete(job)) return false;
    const next = [...waiting].find(
      (other) => other.#jobs.length === 0 && !other.#isHeldBack('defragment'),
    );
    if (next !== undefined && waiting.delete(next)) next.#wake();
    return true;
  }

  #isHeldBack(kind: Kind): boolean {
    const all = [...this.#fleet.jobs].filter(({ action }) => action.kind === kind);
    const near = all.filter(({ owner }) => owner.#namespace === this.#namespace);
    return all.length >= PLACES[kind] || near.length >= PLACES[kind] / 2;
  }

  get #jobs(): readonly Job[] {
    return [...this.#fleet.jobs].filter(({ owner }) => owner === this);
  }
}
