/** Models the trial restore that precedes stopping any member. */
import type { Random } from '../../../src/base/random.ts';
import { seedOf } from '../../../src/operator/api/cluster/restore.ts';
import type { EtcdCluster } from '../../../src/operator/api/etcd-cluster.ts';
import type { TrialAction } from '../../../src/operator/core/action.ts';
import type { ObservedTrial } from '../../../src/operator/core/observed/restore.ts';
import { restoreHash } from '../../../src/operator/resources/founder-restore.ts';

/** `bad` is damaged from the beginning, `spoiled` from the moment after its trial. */
export class TrialModel {
  readonly #random: Random;
  /** Hashes of the sources that have passed a trial. */
  readonly #passed = new Set<string>();
  observed: ObservedTrial | undefined;
  #count = 0;
  #isGood = false;
  #isSeed = false;

  constructor(random: Random) {
    this.#random = random;
  }

  tick(isSourceUp = true): void {
    if (this.observed?.state !== 'running' || this.#random.below(3) > 0) return;
    // The Job of a seed tries again until the source answers.
    const problem = this.#isSeed && !isSourceUp ? 'the source does not answer' : '';
    this.observed = { ...this.observed, message: problem };
    if (problem) return;
    if (this.#isGood) this.#passed.add(this.observed.hash);
    const message = 'its checksum is not the one';
    this.observed = this.#isGood
      ? { ...this.observed, state: 'passed' }
      : { ...this.observed, state: 'failed', message };
  }

  /** Whether the backup that the manifest names has passed. */
  isPassed({ spec: { restore }, status }: EtcdCluster): boolean {
    const { source } = status?.restoring ?? {};
    if (source && seedOf(source)) return this.#passed.has(restoreHash(source));
    // An open restore keeps the pod settings of its trial unless the manifest gives others.
    const pod = restore?.pod ?? status?.restoring?.source.pod;
    return (
      restore !== undefined && this.#passed.has(restoreHash({ ...restore, ...(pod && { pod }) }))
    );
  }

  /** Returns false if another trial already has the name. */
  execute(action: TrialAction): boolean {
    if (action.kind === 'end-trial') {
      if (this.observed?.uid === action.uid) this.observed = undefined;
      return true;
    }
    if (this.observed !== undefined) return false;
    this.#count += 1;
    this.#isGood = action.source.name !== 'bad';
    this.#isSeed = seedOf(action.source) !== undefined;
    const hash = restoreHash(action.source);
    const uid = `trial-${this.#count}`;
    this.observed = { uid, hash, state: 'running', message: '', isBeingDeleted: false };
    return true;
  }
}
