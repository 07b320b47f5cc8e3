import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { formatId } from '../../proto/ids.ts';
import type { Member } from '../../state/membership/member.ts';
import type { PeerHash } from '../leader/corruption-checker.ts';
import { fetchHashKv } from './peer-client.ts';
import type { PeerDialer } from './peer-dialer.ts';

type PeerHashesOptions = {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly members: () => readonly Member[];
  readonly dialer: PeerDialer;
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  /** Aborts the requests in flight. */
  readonly stopping: AbortSignal;
  readonly log: Log;
};

/** Asks the other members for the hash of one revision, one after the other, as etcd does. */
export async function peerHashes(
  options: PeerHashesOptions,
  revision: number,
): Promise<readonly PeerHash[]> {
  const found: PeerHash[] = [];
  for (const { id, peerUrls } of options.members()) {
    if (id === options.memberId || peerUrls.length === 0) continue;
    found.push({ id, urls: peerUrls, ...(await ask(options, peerUrls, revision)) });
  }
  return found;
}

async function ask(
  { memberId, clusterId, dialer, clock, requestTimeoutMs, stopping, log }: PeerHashesOptions,
  urls: readonly string[],
  revision: number,
): Promise<Pick<PeerHash, 'answer' | 'error'>> {
  let failure: unknown;
  for (const url of urls) {
    const signal = AbortSignal.any([stopping, clock.timeout(requestTimeoutMs)]);
    try {
      const answer = await fetchHashKv(url, revision, clusterId, signal, dialer);
      return { answer, error: undefined };
    } catch (error) {
      failure = error;
    }
    if (stopping.aborted) break;
    log.warn('failed hash kv request', {
      'local-member-id': formatId(memberId),
      'requested-revision': revision,
      'remote-peer-endpoint': url,
      error: failure,
    });
  }
  return { answer: undefined, error: failure };
}
