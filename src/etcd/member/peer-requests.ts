import type { Clock } from '../../base/clock.ts';
import type { ClusterServiceOptions } from '../api/service/cluster.ts';
import type { LeaseServiceOptions } from '../api/service/lease.ts';
import { type Config, requestTimeoutMs } from '../config/config.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { LeaderUrls } from '../consensus/peer/leader-urls.ts';
import {
  fetchServing,
  leaseTimeToLiveOnLeader,
  promoteOnLeader,
  renewLeaseOnLeader,
} from '../consensus/peer/peer-client.ts';
import type { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import type { PeerTransport } from '../consensus/peer/transport.ts';
import type { Member } from '../state/membership/member.ts';

/** What services ask of other members. */
export type PeerRequests = Pick<LeaseServiceOptions, 'renewAtLeader' | 'timeToLiveAtLeader'> &
  Pick<ClusterServiceOptions, 'promoteAtLeader' | 'connectedForMs' | 'isUnfit'>;

type PeerRequestParts = {
  readonly config: Config;
  readonly consensus: Consensus;
  readonly members: () => readonly Member[];
  readonly peers: PeerTransport;
  readonly dialer: PeerDialer;
  readonly clock: Clock;
};

export function peerRequests(parts: PeerRequestParts): PeerRequests {
  const { config, consensus, members, peers, dialer, clock } = parts;
  const timeoutMs = requestTimeoutMs(config);
  // The time that one of the leader's URLs gets. etcd waits as long for a connection by default.
  const patienceMs = 2 * config.electionTimeoutMs;
  const urls = (): readonly string[] =>
    members().find(({ id }) => id === consensus.leader)?.peerUrls ?? [];
  const leader = new LeaderUrls({ urls, timeoutMs, clock });
  return {
    connectedForMs: (id) => {
      const sinceMs = peers.activeSinceMs(id);
      return sinceMs === undefined ? undefined : clock.monotonicMs() - sinceMs;
    },
    // Asks a learner before its promotion whether it is damaged or stopping. The wait is short,
    // because a learner that does not answer is promoted anyway, as in etcd.
    isUnfit: async ({ peerUrls }) => {
      const signal = clock.timeout(config.electionTimeoutMs / 2);
      const answers = peerUrls.map((url) => fetchServing(url, signal, dialer).catch(() => {}));
      return (await Promise.all(answers)).includes('unfit');
    },
    renewAtLeader: (id, signal) =>
      leader.ask(patienceMs, signal, (url, bounded) =>
        renewLeaseOnLeader(url, id, bounded, dialer),
      ),
    timeToLiveAtLeader: (id, keys, signal) =>
      leader.ask(patienceMs, signal, (url, bounded) =>
        leaseTimeToLiveOnLeader(url, id, keys, bounded, dialer),
      ),
    // A slow promotion gets the whole timeout, because a repeated promotion would be refused.
    promoteAtLeader: (id, token, signal) =>
      leader.ask(timeoutMs, signal, (url, bounded) =>
        promoteOnLeader(url, id, token, bounded, dialer),
      ),
  };
}
