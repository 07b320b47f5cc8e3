import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import {
  encodeQuotasResponse,
  encodeSpaceResponse,
  encodeTrafficResponse,
  type SpaceRequest,
  type TrafficRequest,
} from '../../../proto/generated/etcdtspb.ts';
import type { Answer } from '../../consensus/consensus.ts';
import { everyKey, type KeyRanges } from '../../state/auth/key-ranges.ts';
import type { Lessor } from '../../state/lease/lessor.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';
import type { WatchHub } from '../../state/watch/watch-hub.ts';
import { escapedName } from '../../telemetry/calls/names.ts';
import type { PrefixQuotas } from '../service/prefix-quotas.ts';
import type { Contention } from './contention.ts';
import { Holders } from './holders.ts';
import { Space } from './space.ts';
import { Traffic } from './traffic.ts';

type TopParts = {
  readonly name: string;
  readonly store: () => MvccStore;
  readonly lessor: () => Lessor;
  readonly hub: WatchHub;
  readonly contention: Contention;
  readonly quotas: PrefixQuotas | undefined;
  readonly clock: Clock;
  readonly yieldToLoop: () => Promise<void>;
  readonly log: Log;
};

/** Answers `etcd-ts top` from this member alone. It does not use raft, and needs no quorum. */
export class TopService {
  readonly traffic: Traffic;
  readonly #space: Space;
  readonly #parts: TopParts;

  constructor(parts: TopParts) {
    this.traffic = new Traffic(new Holders(parts), parts.clock, parts.log);
    this.#space = new Space(parts);
    this.#parts = parts;
  }

  async answerTraffic(request: TrafficRequest): Promise<Answer> {
    const report = {
      ...(await this.traffic.report(request)),
      shares: this.#parts.contention.report(),
    };
    return this.#answer(
      encodeTrafficResponse({ member: escapedName(this.#parts.name), ...report }),
    );
  }

  answerSpace(request: SpaceRequest): Answer {
    return this.#answer(encodeSpaceResponse(this.#space.report(request)));
  }

  /**
   * An error in the quota file may name any prefix, so only a user who may read all keys sees it.
   */
  answerQuotas(readable: KeyRanges): Answer {
    const { quotas } = this.#parts;
    const fileError = readable === everyKey ? quotas?.fileError : undefined;
    return this.#answer(encodeQuotasResponse({ quotas: quotas?.report(readable), fileError }));
  }

  #answer(body: Uint8Array): Answer {
    return { body, revision: this.#parts.store().currentRevision };
  }
}
