/** The network between members: raft's messages, snapshots, and requests to the real endpoints. */
import { EventEmitter } from 'node:events';
import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http';
import type { HttpPeerTransportOptions } from '../../src/etcd/consensus/peer/http-transport.ts';
import { PeerDialer, type PeerRequestOptions } from '../../src/etcd/consensus/peer/peer-dialer.ts';
import { handlePeerRequest } from '../../src/etcd/consensus/peer/peer-handler.ts';
import {
  carriesEntries,
  type PeerAddress,
  type PeerTransport,
} from '../../src/etcd/consensus/peer/transport.ts';
import type { SnapshotDatabase } from '../../src/etcd/state/state-readers.ts';
import {
  decodeMessage,
  encodeMessage,
  type Message,
  MessageType,
} from '../../src/proto/generated/raftpb.ts';
import type { Process, World } from './event-queue.ts';
import type { Plan } from './plan.ts';
import { type Connection, Wire } from './wire.ts';

/** A process with its peer URL. */
export type Host = { readonly url: string; readonly process: Process };

/** After this a silent transfer has failed; the real one waits longer, for the same outcome. */
const stallMs = 1_500;
const pieceBytes = 16_384;

export class Network {
  readonly world: World;
  readonly listeners = new Map<string, SimulatedTransport>();
  /** Directions that carry nothing, as `FROM>TO`. */
  readonly cuts = new Set<string>();
  /** The peer URLs of the members that cannot reach the others' client ports, which `cuts` spare. */
  readonly isolated = new Set<string>();
  /** While this is set, it collects what the cuts drop, for TCP to send again. */
  unacknowledged: (() => void)[] | undefined;
  /** The share of raft's messages that is lost, and as many come late or twice. */
  loss = 0;
  /** Each message takes up to this much longer. */
  jitterMs = 0;
  readonly overhear: (message: Message) => void;
  readonly #delayMs: number;
  readonly #wires = new Map<string, Wire>();
  readonly #lastArrivalMs = new Map<string, number>();

  constructor(world: World, plan: Plan, overhear: (message: Message) => void) {
    this.world = world;
    this.overhear = overhear;
    this.#delayMs = plan.networkMs;
  }

  isCut(from: string, to: string): boolean {
    return this.cuts.has(`${from}>${to}`);
  }

  listener(url: string): SimulatedTransport | undefined {
    const found = this.listeners.get(url);
    return found?.host.process.isDead === false ? found : undefined;
  }

  /** Gives one direction a bandwidth. Other links carry any amount at once. */
  slowDown(from: string, to: string, bytesPerMs: number, queueMs: number): Wire {
    const known = this.#wires.get(`${from}>${to}`);
    const wire = known?.isSlow === true ? known : new Wire(this.world, bytesPerMs, queueMs);
    wire.bytesPerMs = bytesPerMs;
    this.#wires.set(`${from}>${to}`, wire);
    return wire;
  }

  /**
   * Like `carry`, after the bytes have had their turn on a slow link; that is when the result
   * resolves. Bytes that still wait are lost with either process.
   */
  transmit(
    from: Host,
    to: Host,
    connection: Connection,
    bytes: number,
    arrive: () => void,
  ): Promise<void> | undefined {
    const wire = this.#wires.get(`${from.url}>${to.url}`);
    if (wire?.isSlow !== true) {
      this.carry(from.url, to, arrive);
      return undefined;
    }
    return new Promise((resolve) =>
      wire.send(connection, bytes, (queuedMs) => {
        if (!from.process.isDead) this.carry(from.url, to, arrive, queuedMs);
        from.process.later(0, resolve);
      }),
    );
  }

  carryOnClientPort(from: string, to: Host, arrive: () => void): void {
    if (this.isolated.has(from) || this.isolated.has(to.url)) return;
    to.process.later(this.world.between(0.5, 1.5) * this.#delayMs, arrive);
  }

  /** Runs `arrive` in the other process after all that was sent to it before, unless it is cut off. */
  carry(from: string, to: Host, arrive: () => void, queuedMs = 0): void {
    const { world } = this;
    const link = `${from}>${to.url}`;
    if (this.cuts.has(link)) {
      this.unacknowledged?.push(() => this.carry(from, to, arrive));
      return;
    }
    const jitterMs = this.jitterMs > 0 ? world.between(0, this.jitterMs) : 0;
    const soonestMs = world.nowMs + world.between(0.5, 1.5) * this.#delayMs + jitterMs + queuedMs;
    const arrivalMs = Math.max(soonestMs, (this.#lastArrivalMs.get(link) ?? 0) + 0.001);
    this.#lastArrivalMs.set(link, arrivalMs);
    to.process.later(arrivalMs - world.nowMs, arrive);
  }
}

export class SimulatedTransport implements PeerTransport {
  readonly host: Host;
  readonly options: HttpPeerTransportOptions;
  readonly #network: Network;
  /** Members, and other senders that may be answered. */
  readonly #urls = new Map<bigint, string>();
  readonly #activeSinceMs = new Map<bigint, number>();
  #peers: readonly PeerAddress[] = [];
  #isRemoved: (id: bigint) => boolean = () => false;
  #stopDialing = (): void => {};
  #isStopped = false;

  constructor(network: Network, host: Host, options: HttpPeerTransportOptions) {
    this.#network = network;
    this.host = host;
    this.options = options;
  }

  async start(): Promise<void> {
    this.#network.listeners.set(this.host.url, this);
    this.#stopDialing = this.host.process.clock.every(400, () => this.#dial());
    this.#dial();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#stopDialing();
    this.hangUp();
    this.#network.listeners.delete(this.host.url);
  }

  /** The kernel closes the streams of a process that has ended, and refuses the next dial. */
  hangUp(): void {
    const network = this.#network;
    const { memberId } = this.options.identity;
    for (const url of this.#urls.values()) {
      const peer = network.listener(url);
      if (peer === undefined || network.isCut(url, this.host.url)) continue;
      network.carry(this.host.url, peer.host, () =>
        peer.#soon(() => peer.options.handlers.peerDisconnected(memberId, 'refused')),
      );
    }
  }

  setPeers(members: readonly PeerAddress[], removed: (id: bigint) => boolean): void {
    for (const { id } of this.#peers) this.#urls.delete(id);
    this.#peers = members.filter(({ id }) => id !== this.options.identity.memberId);
    for (const { id, peerUrls } of this.#peers) this.#urls.set(id, peerUrls[0] as string);
    this.#isRemoved = removed;
  }

  activeSinceMs(id: bigint): number | undefined {
    return this.#activeSinceMs.get(id);
  }

  /** Opening a stream shows whether a peer is there, and whether it has removed this member. */
  #dial(): void {
    const network = this.#network;
    for (const { id, peerUrls } of this.#peers) {
      const [own, url = ''] = [this.host.url, ...peerUrls];
      const peer = network.listener(url);
      if (peer === undefined || network.isCut(own, url) || network.isCut(url, own)) {
        this.#activeSinceMs.delete(id);
      } else if (peer.#isRemoved(this.options.identity.memberId)) {
        this.options.handlers.removedByPeers();
      } else if (!this.#activeSinceMs.has(id)) {
        this.#activeSinceMs.set(id, network.world.nowMs);
      }
    }
  }

  send(messages: readonly Message[]): void {
    const network = this.#network;
    const { world, loss } = network;
    for (const message of this.#isStopped ? [] : messages) {
      network.overhear(message);
      const peer = network.listener(this.#urls.get(message.to) ?? '');
      if (peer === undefined) {
        this.#soon(() => this.options.handlers.reportUnreachable(message.to));
        continue;
      }
      if (loss > 0 && world.chance(loss)) continue;
      const bytes = encodeMessage(message);
      const connection = carriesEntries(message) ? 'entries' : 'messages';
      const arrive = (): void => peer.#receive(this.host.url, bytes);
      const carry = (): void =>
        void network.transmit(this.host, peer.host, connection, bytes.length, arrive);
      const isLate = loss > 0 && world.chance(loss);
      if (isLate) world.at(world.nowMs + world.between(1, 400), carry);
      // A proposal that came twice would be applied twice, and no connection repeats bytes.
      if (!isLate || (message.type !== MessageType.MsgProp && world.chance(0.5))) carry();
    }
  }

  #receive(fromUrl: string, bytes: Uint8Array): void {
    if (this.#isStopped) return;
    const message = decodeMessage(bytes);
    if (!this.#urls.has(message.from)) this.#urls.set(message.from, fromUrl);
    this.options.handlers.step(message);
  }

  sendSnapshot(message: Message, database: SnapshotDatabase): void {
    void this.#transfer(message, database)
      .catch(() => false)
      .then((ok) => {
        database.close();
        this.#soon(() => this.options.handlers.reportSnapshot(message.to, ok));
      });
  }

  async #transfer(message: Message, database: SnapshotDatabase): Promise<boolean> {
    const network = this.#network;
    const { url, process } = this.host;
    const peer = network.listener(this.#urls.get(message.to) ?? '');
    if (peer === undefined) return false;
    const body = new Inflow();
    const answer = Promise.withResolvers<boolean>();
    const carry = (arrive: () => void): void => network.carry(url, peer.host, arrive);
    const tell = (ok: boolean): void =>
      network.carry(peer.host.url, this.host, () => answer.resolve(ok));
    carry(() => {
      if (peer.#isStopped) return;
      if (!peer.#urls.has(message.from)) peer.#urls.set(message.from, url);
      const copy = decodeMessage(encodeMessage(message));
      peer.options.handlers.receiveSnapshot(copy, body.chunks()).then(
        () => tell(true),
        (error: unknown) => {
          peer.options.log.warn('failed to receive database snapshot', { error });
          tell(false);
        },
      );
    });
    // A sender that dies or gives up leaves the receiver waiting, as after a power loss.
    let sending: Promise<void> | undefined;
    for await (const chunk of database.chunks) {
      for (let at = 0; at < chunk.length; at += pieceBytes) {
        await process.sleep(network.world.between(1, 20));
        if (this.#isStopped || network.isCut(url, peer.host.url)) return false;
        const piece = chunk.subarray(at, at + pieceBytes);
        await sending;
        sending = network.transmit(this.host, peer.host, 'snapshot', piece.length, () =>
          body.push(piece),
        );
      }
    }
    await sending;
    carry(() => body.push(undefined));
    return await Promise.race([answer.promise, process.sleep(stallMs).then(() => false)]);
  }

  #soon(report: () => void): void {
    this.host.process.later(1, () => {
      if (!this.#isStopped) report();
    });
  }
}

/** The body of a request as its receiver reads it; undefined ends it. */
class Inflow {
  readonly #waiting: (Uint8Array | undefined)[] = [];
  #wake = (): void => {};

  push(chunk: Uint8Array | undefined): void {
    this.#waiting.push(chunk);
    this.#wake();
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#waiting.length === 0) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
      const chunk = this.#waiting.shift();
      if (chunk === undefined) return;
      yield chunk;
    }
  }
}

/**
 * Carries a request to the peer's real handler, with as much of Node's HTTP as both ends use. That
 * handler also stands in for the client port, where members ask only what both ports answer.
 */
export class SimulatedDialer extends PeerDialer {
  readonly #network: Network;
  readonly #host: Host;

  constructor(network: Network, host: Host) {
    super();
    this.#network = network;
    this.#host = host;
  }

  override pooled(url: string, path: string, options: PeerRequestOptions): ClientRequest {
    const network = this.#network;
    const host = this.#host;
    const sent = new EventEmitter();
    const fail = (error: unknown): void => void sent.emit('error', error);
    const abort = (): void => fail(options.signal?.reason);
    const peerUrl = url.replace(':2379', ':2380');
    const carry = (from: string, to: Host, arrive: () => void): void => {
      if (url === peerUrl) network.carry(from, to, arrive);
      else network.carryOnClientPort(from, to, arrive);
    };
    const end = (body: Uint8Array = new Uint8Array()): void => {
      const peer = network.listener(peerUrl);
      if (peer === undefined || options.signal?.aborted === true) {
        host.process.later(1, () => fail(new Error(`connect ECONNREFUSED ${url}`)));
        return;
      }
      options.signal?.addEventListener('abort', abort);
      const request = { method: options.method, url: path, ...messageOf(options.headers, body) };
      const response = responseTo((answer) =>
        carry(peerUrl, host, () => {
          options.signal?.removeEventListener('abort', abort);
          sent.emit('response', answer);
        }),
      );
      carry(host.url, peer.host, () => {
        if (network.listener(peerUrl) !== peer) return;
        handlePeerRequest(request as IncomingMessage, response, peer.options as never);
      });
    };
    return Object.assign(sent, { end, setNoDelay: () => {} }) as unknown as ClientRequest;
  }
}

function responseTo(deliver: (answer: object) => void): ServerResponse {
  const headers: Record<string, unknown> = {};
  let statusCode = 0;
  return Object.assign(new EventEmitter(), {
    setHeader: (name: string, value: unknown) => Object.assign(headers, { [name]: value }),
    writeHead: (status: number, more: object) => {
      statusCode = status;
      Object.assign(headers, more);
    },
    end: (body: Uint8Array) => deliver({ statusCode, ...messageOf(headers, body) }),
  }) as unknown as ServerResponse;
}

function messageOf(headers: object | undefined, body: Uint8Array): object {
  const entries = Object.entries(headers ?? {});
  return {
    headers: Object.fromEntries(entries.map(([name, value]) => [name.toLowerCase(), `${value}`])),
    iterator: () => [body],
  };
}
