import { type Clock, systemClock } from '../../../src/base/clock.ts';
import { type Log, silentLog } from '../../../src/base/log.ts';
import {
  HttpPeerTransport,
  type PeerListener,
} from '../../../src/etcd/consensus/peer/http-transport.ts';
import { type PeerDialer, plaintextDialer } from '../../../src/etcd/consensus/peer/peer-dialer.ts';
import type {
  DisconnectEvidence,
  PeerHandlers,
  PeerMetrics,
} from '../../../src/etcd/consensus/peer/transport.ts';
import { Endings } from '../../../src/etcd/telemetry/calls/endings.ts';
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type MessageInit,
} from '../../../src/proto/generated/raftpb.ts';

const noPeerMetrics: PeerMetrics = {
  sentBytes: () => {},
  receivedBytes: () => {},
  sendFailed: () => {},
  receiveFailed: () => {},
  active: () => {},
  roundTrip: () => {},
  snapshotSend: () => {},
  snapshotReceive: () => {},
};

/** A message as it comes off the wire: every field present. */
export function message(init: MessageInit): Message {
  return decodeMessage(encodeMessage(init));
}

export type PeerMember = {
  readonly id: bigint;
  readonly url: string;
  readonly transport: HttpPeerTransport;
  readonly stepped: Message[];
  readonly unreachable: bigint[];
  readonly snapshots: { readonly id: bigint; readonly ok: boolean }[];
  readonly disconnects: { readonly id: bigint; readonly evidence: DisconnectEvidence }[];
  readonly endings: Endings;
  /** The streams that have opened so far, in both directions. A link has four. */
  streams: number;
  removedByPeers: number;
};

/**
 * Starts a member that consists only of a transport and records what it receives. `handlers`
 * overrides the default handlers.
 */
export async function startPeerMember(
  id: bigint,
  handlers: Partial<PeerHandlers> = {},
  port = 0,
  clusterId = 7n,
  /** TLS settings for listening and dialing. */
  security: Omit<PeerListener, 'address'> & { readonly dialer?: PeerDialer } = {},
  { clock = systemClock, log = silentLog }: { readonly clock?: Clock; readonly log?: Log } = {},
): Promise<PeerMember> {
  const refuse = async (): Promise<never> => Promise.reject(new Error('not in this test'));
  const member: Omit<PeerMember, 'transport' | 'url'> = {
    id,
    stepped: [],
    unreachable: [],
    snapshots: [],
    disconnects: [],
    endings: new Endings(log, clock),
    streams: 0,
    removedByPeers: 0,
  };
  const transport = new HttpPeerTransport({
    identity: {
      memberId: id,
      clusterId,
      serverVersion: '3.7.0',
      advertisePeerUrls: [`http://127.0.0.1:${port}`],
    },
    handlers: {
      step: (stepped) => {
        member.stepped.push(stepped);
        return 'ok';
      },
      reportUnreachable: (peer) => member.unreachable.push(peer),
      reportSnapshot: (peer, ok) => member.snapshots.push({ id: peer, ok }),
      peerDisconnected: (peer, evidence) => member.disconnects.push({ id: peer, evidence }),
      receiveSnapshot: refuse,
      members: async () => [],
      logTerm: () => 1,
      versionJson: () => '{"etcdserver":"3.7.0","etcdcluster":"3.7.0","storage":"3.7.0"}',
      hashKv: refuse,
      users: () => ({ hash: 0, appliedIndex: 0, isCopy: false }),
      promoteMember: refuse,
      renewLease: refuse,
      leaseTimeToLive: refuse,
      downgradeEnabled: async () => false,
      isUnfit: () => false,
      servingJson: () => undefined,
      removedByPeers: () => {
        member.removedByPeers += 1;
      },
      ...handlers,
    },
    metrics: noPeerMetrics,
    endings: member.endings,
    clock,
    log: {
      ...log,
      info: (line, fields) => {
        if (line.startsWith('established TCP streaming')) member.streams += 1;
        log.info(line, fields);
      },
    },
    listen: [{ ...security, address: { kind: 'tcp', host: '127.0.0.1', port } }],
    dialer: security.dialer ?? plaintextDialer,
    dialTimeoutMs: 2_000,
  });
  await transport.start();
  const url = `http://127.0.0.1:${transport.addresses()[0]?.port}`;
  return Object.assign(member, { transport, url });
}
