import type { Clock } from '../../../../base/clock.ts';
import { messageOf } from '../../../../base/text/error-text.ts';
import type { EtcdCluster } from '../../../api/etcd-cluster.ts';
import { describeAction, type PlatformAction } from '../../../core/action.ts';
import type { RefusedWrite } from '../../../core/observed/admission.ts';
import {
  hasStatus,
  OwnerRefusedError,
  TooEarlyError,
} from '../../../kubernetes-client/kubernetes-client.ts';

/**
 * 500 counts too: the API server gives it for a webhook that is down, and for an unknown field in
 * an applied object.
 */
export function isRefusal(error: unknown): boolean {
  return hasStatus(error, 400, 403, 422, 500);
}

/** Beyond this number of refusals, the oldest is forgotten. */
const REFUSED_MAX = 16;
/**
 * The admission plugin OwnerReferencesPermissionEnforcement learns of new CRDs every 30 s, and
 * until then accepts no EtcdCluster as an owner.
 */
const DISCOVERY_MS = 40_000;

/** Remembers one cluster's refused writes until they succeed or its manifest changes. */
export class RefusedWrites {
  readonly #clock: Clock;
  readonly #discoveredMs: number;
  #refused: readonly (RefusedWrite & { readonly generation: number })[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#discoveredMs = clock.monotonicMs() + DISCOVERY_MS;
  }

  of({ metadata }: EtcdCluster): readonly RefusedWrite[] {
    return this.#refused.filter(({ generation }) => generation === metadata.generation);
  }

  /**
   * Awaits a write, and remembers if it is refused. Secrets are left out: TLSReady reports those.
   */
  async watch<T>({ metadata }: EtcdCluster, action: PlatformAction, write: Promise<T>): Promise<T> {
    const what = describeAction(action);
    this.#refused = this.#refused.filter((one) => one.what !== what);
    try {
      return await write;
    } catch (error) {
      if (error instanceof OwnerRefusedError && this.#clock.monotonicMs() < this.#discoveredMs) {
        const message = 'the API server does not accept an EtcdCluster as an owner yet';
        throw new TooEarlyError(error.status, error.reason, message);
      }
      if (action.kind !== 'write-secret' && isRefusal(error)) {
        const { generation } = metadata;
        const refusal = { what, why: messageOf(error), atMs: this.#clock.wallMs(), generation };
        this.#refused = [...this.#refused, refusal].slice(-REFUSED_MAX);
      }
      throw error;
    }
  }
}
