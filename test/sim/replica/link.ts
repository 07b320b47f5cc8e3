/** Simulated members as a program's `Connection`, with its retries and its choice of endpoints. */

import type { Source } from '../../../src/backup/source/source.ts';
import { CallError } from '../../../src/client/call-error.ts';
import type { Connection } from '../../../src/client/connection.ts';
import { Code, EtcdError, StatusError } from '../../../src/proto/errors.ts';
import { Client, type Method, type Stream } from '../client.ts';
import type { Cluster, Node } from '../cluster.ts';
import type { Process } from '../event-queue.ts';

/** Runs around each request that a program sends. An error stands for the lack of an answer. */
export type Around = <T>(
  step: string,
  request: unknown,
  send: () => Promise<T | Error>,
) => Promise<T | Error>;

export type Program = { readonly process: Process; readonly around?: Around | undefined };

/** The commands' default timeout. */
const answerMs = 5_000;
const redialMs = 100;
const attemptPauseMs = 25;

const late = (): CallError => new CallError(Code.deadlineExceeded, 'deadline exceeded');
const endpointOf = ({ name }: Node): string => `http://${name}:2379`;
const isListening = ({ life }: Node): boolean => life?.rpcs !== undefined;

/** `side` begins the names of the steps. */
export function dial(cluster: Cluster, side: string, program: Program): Source {
  const endpoints = cluster.nodes.map(endpointOf);
  const connect = (some: readonly string[] = endpoints) => {
    const nodes = cluster.nodes.filter((node) => some.includes(endpointOf(node)));
    return Promise.resolve(new Link(cluster, side, program, nodes) as unknown as Connection);
  };
  const session = { connect, settings: () => Promise.resolve({ endpoints }) };
  return { session, answerMs } as unknown as Source;
}

function callErrorOf(error: unknown): CallError {
  if (error instanceof CallError) return error;
  const hasStatus = error instanceof EtcdError || error instanceof StatusError;
  if (hasStatus) return new CallError(error.code, error.message);
  return new CallError(Code.unavailable, 'Connection dropped');
}

/** Deadlines are times of `Date.now`, which is simulated during a run. */
class Link {
  isClosed = false;
  readonly #cluster: Cluster;
  readonly #side: string;
  readonly #program: Program;
  readonly #nodes: readonly Node[];
  #current: Node | undefined;

  constructor(cluster: Cluster, side: string, program: Program, nodes: readonly Node[]) {
    this.#cluster = cluster;
    this.#side = side;
    this.#program = program;
    this.#nodes = nodes;
  }

  close(): void {
    this.isClosed = true;
  }

  async leave(): Promise<void> {
    const others = this.#nodes.filter((node) => node !== this.#current && isListening(node));
    this.#current = others.length > 0 ? this.#cluster.world.pick(others) : undefined;
    await this.#program.process.sleep(1);
  }

  async call<Q, R>(method: Method<Q, R>, request: Q, deadline: number): Promise<R> {
    const { process, around = (_step, _request, send) => send() } = this.#program;
    const name = method.path.split('/').at(-1);
    for (;;) {
      const node = await this.#ready(deadline);
      const answer = await around(`${this.#side} ${name}`, request, () => {
        const client = new Client(this.#cluster, 'root', Math.max(0, deadline - Date.now()));
        return client.call(node, method, request);
      });
      await process.sleep(0);
      if (!(answer instanceof Error)) return answer;
      const error = Date.now() >= deadline ? late() : callErrorOf(answer);
      // Of the methods that these programs call, a real connection repeats all but this one.
      if (error.code !== Code.unavailable || name === 'AuthStatus') throw error;
      await this.leave();
      await process.sleep(attemptPauseMs);
    }
  }

  async stream<Q, R>(method: Method<Q, R>, deadline: number): Promise<object> {
    const node = await this.#ready(deadline);
    const { process } = this.#program;
    const client = Object.assign(new Client(this.#cluster), { requiresLeader: true });
    let opened: Promise<Stream<R>> | undefined;
    let isCanceled = false;
    async function* responses(): AsyncGenerator<R> {
      for (const stream = await opened; stream?.isOpen === true && !isCanceled; ) {
        const response = await stream.next(1_000);
        if (process.isDead) stream.close();
        await process.sleep(0);
        if (response !== undefined && !isCanceled) yield response;
      }
      if (isCanceled) throw new CallError(Code.canceled, 'Cancelled on client');
      throw callErrorOf((await opened)?.error);
    }
    return Object.assign(responses(), {
      on: () => {},
      write: (request: Q) => {
        void opened?.then((stream) => stream.send(method.encodeRequest(request)));
        opened ??= client.stream(node, method, request);
      },
      cancel: () => {
        if (!isCanceled) void opened?.then((stream) => stream.close());
        isCanceled = true;
      },
    });
  }

  /** As in gRPC, a call waits for the current endpoint, even if another one would answer. */
  async #ready(deadline: number): Promise<Node> {
    for (; Date.now() < deadline; await this.#program.process.sleep(redialMs)) {
      if (this.isClosed) throw new Error('Channel has been shut down');
      if (this.#current === undefined) await this.leave();
      if (this.#current !== undefined && isListening(this.#current)) return this.#current;
    }
    throw late();
  }
}
