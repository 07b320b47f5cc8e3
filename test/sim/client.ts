/** A client's connection: calls reach a member's table of methods late, and may get no answer. */
import { InvariantError } from '../../src/base/assert.ts';
import { concatBytes } from '../../src/base/bytes.ts';
import {
  type Call,
  callUnary,
  type RpcStream,
  type StreamRpc,
  type UnaryRpc,
} from '../../src/etcd/transport/rpc.ts';
import { callCanceled } from '../../src/etcd/transport/status.ts';
import { DamageError, isEtcdError } from '../../src/proto/errors.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import type { Cluster, Life, Node } from './cluster.ts';

export type Method<Request, Response> = {
  readonly path: string;
  encodeRequest(request: Request): Uint8Array;
  decodeResponse(bytes: Uint8Array): Response;
};

export type Stream<Response> = {
  /** The next response; undefined when the stream has ended, or nothing came within `waitMs`. */
  next(waitMs: number): Promise<Response | undefined>;
  readonly isOpen: boolean;
  /** Set if it ended with a status other than OK. */
  readonly error: unknown;
  /** Sends a further request, which is lost if the member has not opened the stream yet. */
  send(request: Uint8Array): void;
  close(): void;
};

export const password = 'secret';
const unanswered = new Error('no answer');

export class Client {
  /** Its streams end when their member has no leader. */
  requiresLeader = false;
  readonly #cluster: Cluster;
  readonly #user: string;
  readonly #timeoutMs: number;
  #token: string | undefined;
  #mustLogIn = false;

  constructor(cluster: Cluster, user = 'root', timeoutMs = 3 * cluster.plan.electionMs) {
    this.#timeoutMs = timeoutMs;
    this.#cluster = cluster;
    this.#user = user;
  }

  /** Resolves with the response, or with the error that the client got instead. */
  async call<Request, Response>(
    node: Node,
    method: Method<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response | Error> {
    if (this.#mustLogIn) await this.#logIn();
    const { world, plan } = this.#cluster;
    const outcome = Promise.withResolvers<Response | Error>();
    const close = this.#open(node, method.path, outcome.resolve, (life, call) => {
      const rpc = life.rpcs?.get(method.path) as UnaryRpc;
      callUnary(rpc, method.encodeRequest(request), call).then(
        (bytes) => outcome.resolve(method.decodeResponse(bytes)),
        (error: Error) => outcome.resolve(error),
      );
    });
    const late = world.at(world.nowMs + this.#timeoutMs, () => outcome.resolve(unanswered));
    const result = await outcome.promise;
    late();
    close(result === unanswered);
    await world.sleep(plan.networkMs);
    if (result instanceof Error) this.#failed(node, method.path, result);
    return result;
  }

  /** Opens a stream with one request. A response that has not been read holds back the next. */
  async stream<Request, Response>(
    node: Node,
    method: Method<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Stream<Response>> {
    if (this.#mustLogIn) await this.#logIn();
    const { world } = this.#cluster;
    const pipe = new Pipe((error) => this.#failed(node, method.path, error));
    const close = this.#open(
      node,
      method.path,
      (error) => pipe.fail(error),
      (life, call) => {
        pipe.inMember = (work) => void life.process.later(0, work);
        const rpc = life.rpcs?.get(method.path) as StreamRpc;
        try {
          rpc.open(pipe, call);
        } catch (error) {
          return pipe.fail(error);
        }
        pipe.onMessage(method.encodeRequest(request));
      },
    );
    return {
      next: async (waitMs) => {
        const late = world.at(world.nowMs + waitMs, () => pipe.wake());
        const bytes = await pipe.take();
        late();
        return bytes && method.decodeResponse(bytes);
      },
      get isOpen() {
        return pipe.isOpen;
      },
      get error() {
        return pipe.error;
      },
      send: (bytes) => pipe.inMember(() => pipe.isOpen && pipe.onMessage(bytes)),
      close: () => {
        close(true);
        pipe.end();
      },
    };
  }

  /** Returns a function that ends the call, and tells the member if the client has left. */
  #open(
    { life }: Node,
    path: string,
    broken: (error: Error) => void,
    serve: (life: Life, call: Call) => void,
  ): (hasLeft: boolean) => void {
    const { world, plan } = this.#cluster;
    if (life?.rpcs === undefined) {
      world.at(world.nowMs + plan.networkMs, () => broken(unanswered));
      return () => {};
    }
    const leaving = new AbortController();
    const headers = new Map([
      ['token', this.#token],
      ['hasleader', String(this.requiresLeader)],
    ]);
    const call: Call = {
      metadata: (name) => headers.get(name),
      deadlineMs: Number.POSITIVE_INFINITY,
      signal: leaving.signal,
      viaGateway: false,
    };
    const end = (): void => broken(unanswered);
    life.calls.add(end);
    const unsend = life.process.later(plan.networkMs, () => {
      // A snapshot must be right even before the walk.
      if (life.awaitsWalk === true && path !== methods.Maintenance.Snapshot.path) end();
      else if (life.rpcs !== undefined) serve(life, call);
    });
    return (hasLeft) => {
      life.calls.delete(end);
      if (!hasLeft) return;
      unsend();
      life.process.later(plan.networkMs, () => {
        leaving.abort(callCanceled);
        call.underWay?.cancel();
      });
    };
  }

  #failed(node: Node, path: string, error: Error): void {
    const { world } = this.#cluster;
    if (error instanceof DamageError) {
      if (node.damagedAtMs === undefined)
        world.violate(`${path} at ${node.name}: ${error.message}`);
      world.count('call failed by damage');
    }
    const isBug = [InvariantError, TypeError, RangeError].some((kind) => error instanceof kind);
    if (isBug) world.violate(`${path} failed: ${error.stack}`);
    if (isEtcdError(error, 'UserEmpty', 'InvalidAuthToken')) this.logInAgain();
  }

  logInAgain(): void {
    this.#mustLogIn = true;
  }

  /** At any member, because a learner cannot log a user in. */
  async #logIn(): Promise<void> {
    const node = this.#cluster.world.pick(this.#cluster.nodes);
    this.#mustLogIn = false;
    this.#token = undefined;
    const answer = await this.call(node, methods.Auth.Authenticate, { name: this.#user, password });
    if (!(answer instanceof Error)) this.#token = answer.token;
  }
}

/** A member's end of a stream to a client that takes one response at a time. */
class Pipe implements RpcStream {
  onMessage: (message: Uint8Array) => void = () => {};
  onHalfClose = (): void => {};
  inMember: (work: () => void) => void = () => {};
  wake = (): void => {};
  error: unknown;
  #hasEnded = false;
  readonly #waiting: Uint8Array[] = [];
  readonly #drained: (() => void)[] = [];
  readonly #failed: (error: Error) => void;

  constructor(failed: (error: Error) => void) {
    this.#failed = failed;
  }

  get isOpen(): boolean {
    return !this.#hasEnded || this.#waiting.length > 0;
  }

  async take(): Promise<Uint8Array | undefined> {
    if (this.#waiting.length === 0 && !this.#hasEnded) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
    if (this.#waiting.length <= 1) for (const go of this.#drained.splice(0)) this.inMember(go);
    return this.#waiting.shift();
  }

  write(message: Uint8Array): boolean {
    if (!this.#hasEnded) this.#waiting.push(message.slice());
    this.wake();
    return this.#waiting.length < 2;
  }

  writeParts(head: Uint8Array, headBytes: number, rest: Uint8Array): boolean {
    return this.write(concatBytes([head.subarray(0, headBytes), rest]));
  }

  writeInChunks(chunks: readonly Uint8Array[]): boolean {
    return this.write(concatBytes(chunks));
  }

  async drained(): Promise<void> {
    if (this.#waiting.length === 0 || this.#hasEnded) return;
    await new Promise<void>((resolve) => void this.#drained.push(resolve));
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    this.#hasEnded = true;
    for (const go of this.#drained.splice(0)) this.inMember(go);
    this.wake();
  }

  fail(error: unknown): void {
    if (this.#hasEnded) return;
    this.error = error;
    this.#failed(error as Error);
    this.end();
  }
}
