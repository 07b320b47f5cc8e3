import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import { storeHashOf } from '../../../base/store-hashes.ts';
import { formatId } from '../../../proto/ids.ts';
import type { Member } from '../../state/membership/member.ts';
import type { ReachedPeer } from '../leader/compare-members.ts';
import type { PeerHash } from '../leader/corruption-checker.ts';
import { fetchHashKv, fetchMembers, fetchUsersHash } from './peer-client.ts';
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

/**
 * Finds the other members that answer. Only etcd-ts sends its own ID with the member list, which
 * distinguishes it from Go etcd.
 */
export async function reachPeers(options: PeerHashesOptions): Promise<readonly ReachedPeer[]> {
  const { memberId, clusterId, dialer, clock, requestTimeoutMs, stopping } = options;
  const reach = async ({ id, peerUrls }: Member): Promise<readonly ReachedPeer[]> => {
    for (const url of id === memberId ? [] : peerUrls) {
      const signal = AbortSignal.any([stopping, clock.timeout(requestTimeoutMs)]);
      const listed = await fetchMembers(url, signal, dialer).catch(() => undefined);
      // The address may belong to another member or cluster by now.
      if (listed?.clusterId !== clusterId || (listed.from ?? id) !== id) continue;
      const hash: ReachedPeer['hash'] = async (revision, until) => {
        const answer = await fetchHashKv(url, revision, clusterId, until, dialer);
        return storeHashOf({ ...answer, header: answer }, revision);
      };
      const users = (until: AbortSignal) => fetchUsersHash(url, clusterId, until, dialer);
      return [{ id, isGoEtcd: listed.from === undefined, hash, users }];
    }
    return [];
  };
  return (await Promise.all(options.members().map(reach))).flat();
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
