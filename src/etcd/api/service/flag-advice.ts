/**
 * A replica is a cluster that is a live copy of another cluster, its source. Its promotion makes it
 * an ordinary cluster. This file names the flags that a replica's member needs in order to serve
 * the source's clients after the promotion.
 */

import { utf8Bytes } from '../../../base/bytes.ts';
import { unlessDamaged } from '../../../proto/errors.ts';
import { decodeRangeRequest } from '../../../proto/generated/etcdserverpb.ts';
import type { ReplicaRecord } from '../../../proto/generated/replicapb.ts';
import type { Config } from '../../config/config.ts';
import { limits } from '../../config/limits.ts';
import type { MvccStore } from '../../state/mvcc/store.ts';

/** kube-apiserver compacts the store itself, and records its last compaction under this key. */
const kubernetesKey = {
  ...decodeRangeRequest(new Uint8Array()),
  key: utf8Bytes('compact_rev_key'),
  countOnly: true,
};

export function flagAdvice(
  { requestBytes, txnOps }: Pick<ReplicaRecord, 'requestBytes' | 'txnOps'>,
  config: Pick<Config, 'requestBytesMax' | 'txnOpsMax' | 'autoCompaction'>,
  store: Pick<MvccStore, 'compactRevision' | 'range' | 'isLoading'>,
): string[] {
  const advice: string[] = [];
  const raise = (what: string, flag: string, limit: number, least: number): string =>
    `the source has taken ${what}, which this replica would refuse after its promotion: its ` +
    `--${flag} is ${limit}. Give its members the source's value, or else --${flag}=${least}`;
  if (requestBytes > config.requestBytesMax) {
    const [what, least] = [
      `a request of ${requestBytes} bytes`,
      requestBytes + limits.requestOverheadBytes,
    ];
    advice.push(raise(what, 'max-request-bytes', config.requestBytesMax, least));
  }
  if (txnOps > config.txnOpsMax)
    advice.push(
      raise(`a transaction of ${txnOps} operations`, 'max-txn-ops', config.txnOpsMax, txnOps),
    );
  if (
    store.compactRevision > 0 &&
    config.autoCompaction.kind === 'off' &&
    !store.isLoading &&
    unlessDamaged(() => store.range(kubernetesKey).count) === 0
  )
    advice.push(
      "the source's history is compacted, but this replica will not compact after its promotion: " +
        "unless a client compacts, give its members the source's --auto-compaction-retention",
    );
  return advice;
}
