import type { Clock } from '../../base/clock.ts';
import { type Config, requestTimeoutMs } from '../config/config.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { EtcdError } from '../errors.ts';
import type { Member } from '../membership/member.ts';
import {
  leaseTimeToLiveOnLeader,
  promoteOnLeader,
  renewLeaseOnLeader,
} from '../peer/peer-client.ts';
import type { PeerDialer } from '../peer/peer-dialer.ts';
import type { PeerTransport } from '../peer/transport.ts';
import type { ClusterServiceOptions } from '../service/cluster.ts';
import type { LeaseServiceOptions } from '../service/lease.ts';

/** What services ask of other members. */
export type PeerRequests = Pick<LeaseServiceOptions, 'renewAtLeader' | 'timeToLiveAtLeader'> &
  Pick<ClusterServiceOptions, 'promoteAtLeader' | 'connectedForMs'>;

type PeerRequestParts = {
  readonly config: Config;
  readonly consensus: Consensus;
  readonly members: () => readonly Member[];
  readonly peers: PeerTransport;
  readonly dialer: PeerDialer;
  readonly clock: Clock;
};

export function peerRequests(parts: PeerRequestParts): PeerRequests {
  return {
    connectedForMs: (id) => {
      const sinceMs = parts.peers.activeSinceMs(id);
      return sinceMs === undefined ? undefined : parts.clock.monotonicMs() - sinceMs;
    },
    renewAtLeader: (id, signal) =>
      atLeader(parts, signal, (url, bounded) => renewLeaseOnLeader(url, id, bounded, parts.dialer)),
    timeToLiveAtLeader: (id, keys, signal) =>
      atLeader(parts, signal, (url, bounded) =>
        leaseTimeToLiveOnLeader(url, id, keys, bounded, parts.dialer),
      ),
    promoteAtLeader: (id, token, signal) =>
      atLeader(parts, signal, (url, bounded) =>
        promoteOnLeader(url, id, token, bounded, parts.dialer),
      ),
  };
}

/** Tries the leader's peer URLs in turn. */
async function atLeader<T>(
  parts: PeerRequestParts,
  signal: AbortSignal | undefined,
  ask: (url: string, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { leader } = parts.consensus.status();
  const urls = parts.members().find(({ id }) => id === leader)?.peerUrls ?? [];
  let failure: unknown = new EtcdError('NoLeader');
  for (const url of urls) {
    const timeout = parts.clock.timeout(requestTimeoutMs(parts.config));
    const bounded = signal === undefined ? timeout : AbortSignal.any([signal, timeout]);
    try {
      return await ask(url, bounded);
    } catch (error) {
      if (error instanceof EtcdError) throw error;
      failure = error;
    }
  }
  throw failure;
}
