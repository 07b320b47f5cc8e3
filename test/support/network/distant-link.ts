/**
 * A long, narrow line on loopback. All its connections share one rate and one bounded queue in each
 * direction. It drops no packets: a sender that finds the queue full waits, as it would under TCP.
 */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { freePort } from './ports.ts';

export type LinkShape = { readonly roundTripMs: number; readonly bitsPerSecond: number };

export type LinkFault =
  /** Every connection is reset, and so is each new one. */
  | 'cut'
  /** Nothing passes and nothing is closed. What waits is delivered after the fault. */
  | 'silent'
  /** As `silent`, but its connections stay dead, as behind a firewall that has lost its table. */
  | 'forgetful'
  /** Every connection is reset. New ones are accepted and never answered, also after the fault. */
  | 'unanswering';

export type Traffic = {
  readonly deliveredBytes: number;
  /** The most that was in the queue and on the line at one moment. */
  readonly underWayBytesMost: number;
};

const betweenSites: LinkShape = { roundTripMs: 100, bitsPerSecond: 20_000_000 };

/** The queue holds what the line sends in this time, which is a router's usual size. */
const queueMs = 100;
/** Connections take turns after what the line sends in this time. */
const turnMs = 5;

/** One direction of one connection. */
type Flow = {
  readonly from: Socket;
  readonly to: Socket;
  /** Read, and not yet in the queue. The socket is paused meanwhile. */
  unsent: Buffer;
  hasEnded: boolean;
  isDead: boolean;
};

/** `bytes` is undefined for the end of the connection. */
type Packet = { readonly flow: Flow; readonly bytes: Buffer | undefined; readonly dueMs: number };

/** One direction of the link. */
class Line {
  traffic = { deliveredBytes: 0, underWayBytesMost: 0 };
  #underWayBytes = 0;
  readonly #link: DistantLink;
  /** The flows that have something to send, in the order of their turns. */
  readonly #waiting = new Set<Flow>();
  readonly #underWay: Packet[] = [];
  #freeAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(link: DistantLink) {
    this.#link = link;
  }

  carry(flow: Flow): void {
    const offer = (): void => {
      this.#waiting.add(flow);
      this.move();
    };
    flow.from.on('data', (chunk: Buffer) => {
      flow.from.pause();
      flow.unsent = Buffer.concat([flow.unsent, chunk]);
      offer();
    });
    flow.from.on('close', () => {
      flow.hasEnded = true;
      offer();
    });
    flow.to.on('drain', offer);
  }

  move(): void {
    clearTimeout(this.#timer);
    if (this.#link.fault === 'silent') return;
    const nowMs = performance.now();
    while ((this.#underWay[0]?.dueMs ?? Infinity) <= nowMs) {
      const { flow, bytes } = this.#underWay.shift() as Packet;
      this.#underWayBytes -= bytes?.length ?? 0;
      if (flow.isDead || flow.to.destroyed) continue;
      if (bytes === undefined) flow.to.destroySoon();
      else flow.to.write(bytes);
      this.traffic.deliveredBytes += bytes?.length ?? 0;
    }
    // A flow that is added again during this loop is visited again.
    for (const flow of this.#waiting) {
      if (this.#freeAtMs > nowMs + queueMs) break;
      this.#waiting.delete(flow);
      if (!flow.isDead && !flow.to.writableNeedDrain) this.#send(flow, nowMs);
    }
    const roomAtMs = this.#waiting.size > 0 ? this.#freeAtMs - queueMs : Infinity;
    const nextMs = Math.min(this.#underWay[0]?.dueMs ?? Infinity, roomAtMs);
    if (nextMs < Infinity) this.#timer = setTimeout(() => this.move(), nextMs - nowMs).unref();
  }

  #send(flow: Flow, nowMs: number): void {
    const { bitsPerSecond, roundTripMs } = this.#link.shape;
    const bytesPerMs = bitsPerSecond / 8_000;
    const bytes = flow.unsent.subarray(0, Math.ceil(bytesPerMs * turnMs));
    flow.unsent = flow.unsent.subarray(bytes.length);
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + bytes.length / bytesPerMs;
    const dueMs = this.#freeAtMs + roundTripMs / 2;
    if (bytes.length > 0) this.#underWay.push({ flow, bytes, dueMs });
    this.#underWayBytes += bytes.length;
    this.traffic.underWayBytesMost = Math.max(this.traffic.underWayBytesMost, this.#underWayBytes);
    if (flow.unsent.length > 0) this.#waiting.add(flow);
    else if (flow.hasEnded) this.#underWay.push({ flow, bytes: undefined, dueMs });
    else flow.from.resume();
  }
}

export class DistantLink implements Disposable {
  /** A change holds for the bytes that enter the queue after it. */
  shape: LinkShape;
  readonly #outward = new Line(this);
  readonly #back = new Line(this);
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #flows = new Set<Flow>();
  #fault: LinkFault | undefined;

  constructor(shape = betweenSites) {
    this.shape = shape;
  }

  /** What the servers have sent since the last call. */
  takeTraffic(): Traffic {
    const { traffic } = this.#back;
    this.#back.traffic = { deliveredBytes: 0, underWayBytesMost: 0 };
    return traffic;
  }

  get fault(): LinkFault | undefined {
    return this.#fault;
  }

  set fault(fault: LinkFault | undefined) {
    this.#fault = fault;
    if (fault !== undefined && fault !== 'silent')
      for (const flow of this.#flows) flow.isDead = true;
    if (fault === 'cut' || fault === 'unanswering')
      for (const socket of this.#sockets) socket.destroy();
    this.#outward.move();
    this.#back.move();
  }

  /** Returns a port of loopback that leads over the link to this one. */
  async leadTo(farPort: number): Promise<number> {
    const server = createServer({ noDelay: true }, (near) => this.#accept(near, farPort));
    this.#servers.push(server);
    const port = await freePort();
    await once(server.listen(port, '127.0.0.1').unref(), 'listening');
    return port;
  }

  [Symbol.dispose](): void {
    this.fault = 'cut';
    for (const server of this.#servers) server.close();
  }

  #accept(near: Socket, farPort: number): void {
    this.#keep(near);
    if (this.#fault === 'cut') return void near.resetAndDestroy();
    if (this.#fault === 'forgetful' || this.#fault === 'unanswering') return void near.resume();
    // TCP's handshake takes a round trip before the first byte.
    setTimeout(() => near.destroyed || this.#join(near, farPort), this.shape.roundTripMs);
  }

  #join(near: Socket, farPort: number): void {
    const far = connect({ port: farPort, host: '127.0.0.1', noDelay: true });
    this.#keep(far);
    for (const [line, from, to] of [
      [this.#outward, near, far],
      [this.#back, far, near],
    ] as const) {
      const flow = { from, to, unsent: Buffer.alloc(0), hasEnded: false, isDead: false };
      this.#flows.add(flow);
      to.on('close', () => this.#flows.delete(flow));
      line.carry(flow);
    }
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => {}); // `close` follows.
    socket.on('close', () => this.#sockets.delete(socket));
  }
}
