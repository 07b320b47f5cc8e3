import { equalBytes, latin1Text } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { isEtcdError } from '../errors.ts';
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type ResponseHeader,
  type TxnRequestInit,
  type TxnResponse,
} from '../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../proto/generated/mvccpb.ts';
import type { Access } from './access.ts';
import type { LocalClient } from './local-client.ts';
import { createdAt, oldestUnder, waitUntilOldest } from './queue-by-creation.ts';

/** A key that waits for a lock or, with a value, for a leadership. */
export type Claim = {
  readonly prefix: Uint8Array;
  readonly key: Uint8Array;
  readonly lease: bigint;
  readonly value: Uint8Array | undefined;
};

export type Turn = {
  readonly createRevision: number;
  /** The header of the transaction that entered the queue, and that of the last read. */
  readonly entered: ResponseHeader | undefined;
  readonly header: ResponseHeader | undefined;
  /** The key was deleted while it waited, usually with its lease. */
  readonly isGone: boolean;
};

type Place = Pick<Turn, 'createRevision' | 'entered'> & {
  readonly modRevision: number;
  readonly isOldest: boolean;
};

/** Runs a transaction. `mayUndo` tells from its response whether a failed call deletes the key. */
type Write = (
  request: TxnRequestInit,
  mayUndo: (response: TxnResponse) => boolean,
) => Promise<TxnResponse>;

/** A key that has been forgotten here only costs its holder's next call a write. */
const GRANTED_MAX = 1_024;
/** Longer keys are not remembered, and are cut in the log. */
const KEY_BYTES_MAX = 1_024;
/** A deletion is tried through an outage of at least ten minutes. */
const RETRY_MS = 1_000;
const RETRIES_MAX = 600;

/**
 * Takes calls of Lock and Campaign through their queues, and deletes the key of a call that fails.
 *
 * That deletion can come long after the failure, when the client has called again, perhaps on
 * another member, and has been told that it holds the lock. So a call deletes only the version that
 * it wrote itself, and a call that finds its key writes it again before it relies on it. A key that
 * was already first in its queue may be held by an earlier call, and is never deleted. Go etcd and
 * older releases grant a key without writing it, so beside them there is only etcd's one attempt.
 *
 * A crash of the member leaves the keys of its calls until their leases end.
 */
export class LockQueues {
  readonly #access: Access;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #allRewriteKeys: () => boolean;
  /** Keys whose turn came here, with their creation revisions. No call will delete these. */
  readonly #granted = new Map<string, number>();

  constructor(access: Access, clock: Clock, log: Log, allRewriteKeys: () => boolean) {
    this.#access = access;
    this.#clock = clock;
    this.#log = log;
    this.#allRewriteKeys = allRewriteKeys;
  }

  /** Resolves when every older key of the queue is gone. */
  async awaitTurn(claim: Claim, client: LocalClient): Promise<Turn> {
    let written: number | undefined;
    const write: Write = async (request, mayUndo) => {
      const response = await client.txn(request, (late) => {
        if (mayUndo(late) && this.#mayRemoveLate(claim.key))
          void this.#remove(claim.key, revisionOf(late), client);
      });
      if (mayUndo(response)) written = revisionOf(response);
      return response;
    };
    try {
      const turn = await this.#wait(claim, client, write);
      client.throwIfEnded();
      if (!turn.isGone) this.#remember(claim.key, turn.createRevision);
      return turn;
    } catch (error) {
      if (written !== undefined) await this.#remove(claim.key, written, client);
      throw error;
    }
  }

  async #wait(claim: Claim, client: LocalClient, write: Write): Promise<Turn> {
    for (;;) {
      client.throwIfEnded();
      const place = await this.#enter(claim, write);
      if (place === undefined) continue;
      if (place.isOldest) return { ...place, header: place.entered, isGone: false };
      await waitUntilOldest(client, claim.prefix, place.createRevision - 1);
      const { header, kvs } = await client.range({ key: claim.key });
      const [own] = kvs;
      // Otherwise another call has written the key since, and may yet delete it.
      if (own === undefined || own.modRevision === place.modRevision)
        return { ...place, header, isGone: own === undefined };
    }
  }

  /** Returns undefined if the key was there and has gone meanwhile. */
  async #enter(claim: Claim, write: Write): Promise<Place | undefined> {
    const { prefix, key, lease, value } = claim;
    // As in etcd, a campaign needs the right to read the other keys only once it has its own.
    const oldest = value === undefined ? [{ requestRange: oldestUnder(prefix) }] : [];
    const response = await write(
      {
        compare: [createdAt(key, 0)],
        success: [{ requestPut: { key, value, lease } }, ...oldest],
        failure: [{ requestRange: { key } }, ...oldest],
      },
      ({ succeeded }) => succeeded,
    );
    const entered = response.header;
    const own = response.responses[0]?.responseRange?.kvs[0];
    if (own !== undefined) return await this.#adopt(claim, own, entered, write);
    const revision = revisionOf(response);
    const isOldest = oldestIn(response) === revision;
    return { entered, createRevision: revision, modRevision: revision, isOldest };
  }

  /** Takes over the key of an earlier call, which can then no longer delete it. */
  async #adopt(
    { prefix, key, lease, value }: Claim,
    own: KeyValue,
    entered: ResponseHeader | undefined,
    write: Write,
  ): Promise<Place | undefined> {
    const { createRevision, modRevision } = own;
    const isGranted = this.#granted.get(latin1Text(key)) === createRevision;
    if (isGranted && (value === undefined || equalBytes(own.value, value)))
      return { entered, createRevision, modRevision, isOldest: true };
    const response = await write(
      {
        compare: [createdAt(key, createRevision)],
        success: [
          { requestPut: { key, value: value ?? own.value, lease } },
          { requestRange: oldestUnder(prefix) },
        ],
      },
      (done) => done.succeeded && oldestIn(done) !== createRevision,
    );
    if (!response.succeeded) return undefined;
    const isOldest = oldestIn(response) === createRevision;
    return { entered, createRevision, modRevision: revisionOf(response), isOldest };
  }

  #remember(key: Uint8Array, createRevision: number): void {
    if (key.length > KEY_BYTES_MAX) return;
    this.#granted.set(latin1Text(key), createRevision);
    if (this.#granted.size > GRANTED_MAX)
      this.#granted.delete(this.#granted.keys().next().value as string);
  }

  /** Resolves after the first attempt, which is in the client's name. Never rejects. */
  async #remove(key: Uint8Array, modRevision: number, client: LocalClient): Promise<void> {
    const { MOD: target } = Compare_CompareTarget;
    const txn = {
      compare: [{ key, target, result: Compare_CompareResult.EQUAL, modRevision }],
      success: [{ requestDeleteRange: { key } }],
    };
    await client
      .detached()
      .txn(txn)
      .catch(() => void this.#removeAsRoot(key, txn));
  }

  /** The cluster may have no quorum, and the client's token may have expired during its wait. */
  async #removeAsRoot(key: Uint8Array, txn: TxnRequestInit): Promise<void> {
    for (let retries = 0; this.#mayRemoveLate(key); retries += 1) {
      try {
        await this.#access.proposeAsRoot({ txn });
        return;
      } catch (error) {
        if (retries === RETRIES_MAX || isEtcdError(error, 'Stopped'))
          return this.#warnThatKeyStays(key, error);
      }
      await this.#clock.after(RETRY_MS);
    }
  }

  #mayRemoveLate(key: Uint8Array): boolean {
    if (this.#allRewriteKeys()) return true;
    this.#warnThatKeyStays(
      key,
      'a member that may run Go etcd or 0.5.0 could have granted it since',
    );
    return false;
  }

  #warnThatKeyStays(key: Uint8Array, error: unknown): void {
    this.#log.warn('the key of a failed Lock or Campaign stays until its lease ends', {
      key: latin1Text(key.subarray(0, KEY_BYTES_MAX)),
      error,
    });
  }
}

function revisionOf({ header }: TxnResponse): number {
  return header?.revision ?? 0;
}

/** The creation revision of the queue's first key, if the transaction has read it. */
function oldestIn({ responses }: TxnResponse): number | undefined {
  return responses[1]?.responseRange?.kvs[0]?.createRevision;
}
