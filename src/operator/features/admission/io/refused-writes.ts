import type { Clock } from '../../../../base/clock.ts';
import { messageOf } from '../../../../base/error-text.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { describeAction, type PlatformAction } from '../../../core/action.ts';
import type { RefusedWrite } from '../../../core/observed/admission.ts';
import { hasStatus } from '../../../kubernetes-client/kubernetes-client.ts';

/** 500 is the answer for a webhook that is down, and for an unknown field in an applied object. */
const refusals = [400, 403, 422, 500];

export function isRefusal(error: unknown): boolean {
  return refusals.some((code) => hasStatus(error, code));
}

/** The oldest refusal is forgotten beyond this number. */
const REFUSED_MAX = 16;

/** Remembers one cluster's refused writes until they succeed or its manifest changes. */
export class RefusedWrites {
  readonly #clock: Clock;
  #refused: readonly (RefusedWrite & { readonly generation: number })[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  of({ metadata }: EtcdCluster): readonly RefusedWrite[] {
    return this.#refused.filter(({ generation }) => generation === metadata.generation);
  }

  /** Passes the result of a write on. TLSReady reports the Secrets. */
  async watch<T>({ metadata }: EtcdCluster, action: PlatformAction, write: Promise<T>): Promise<T> {
    const what = describeAction(action);
    this.#refused = this.#refused.filter((one) => one.what !== what);
    try {
      return await write;
    } catch (error) {
      if (action.kind !== 'write-secret' && isRefusal(error)) {
        const { generation } = metadata;
        const refusal = { what, why: messageOf(error), atMs: this.#clock.wallMs(), generation };
        this.#refused = [...this.#refused, refusal].slice(-REFUSED_MAX);
      }
      throw error;
    }
  }
}
