/** Loads through etcd's Go client, which decodes every answer (test/clients/go/load). */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { peerProgram } from '../../support/processes/peers.ts';

/** The least and the greatest value of a draw. */
export type Span = readonly [number, number];

export const writingLoads = ['fill', 'put', 'batch', 'delete', 'json-put'] as const;

export type Order = {
  readonly load:
    | (typeof writingLoads)[number]
    | 'get'
    | 'list'
    | 'stream'
    | 'namespace'
    | 'large-list'
    | 'json-get';
  readonly endpoint: string;
  readonly prefix: string;
  /** The keys under the prefix. */
  readonly objects: number;
  /** Each has one call under way. They share four connections. */
  readonly workers: number;
  /** Of a value, drawn for each. */
  readonly bytes?: Span;
  /** The puts of a transaction or the keys of a page, drawn for each step. 0 streams all. */
  readonly batch?: Span;
  /** Puts of the same objects beside the load, which are not counted. */
  readonly putsPerSecond?: number;
  /** No step but the first begins after this time. */
  readonly seconds: number;
  /** The load fails after this time, but no earlier than two minutes after `seconds`. */
  readonly limitSeconds?: number;
  readonly seed: number;
};

type Result = {
  /** Keys read or written. */
  readonly units: number;
  /** Requests, or whole lists. The latency is theirs. */
  readonly steps: number;
  readonly seconds: number;
  /** The client's own. */
  readonly cpuSeconds: number;
  readonly p99Ms: number;
  readonly error?: string;
};

let child: ChildProcessByStdio<Writable, Readable, null> | undefined;
let answers: AsyncIterator<string, undefined>;

/** Rejects if a call fails or an answer is wrong. */
export async function runGoClient(order: Order): Promise<Result> {
  if (child === undefined) {
    child = spawn(peerProgram('client-load'), { stdio: ['pipe', 'pipe', 'inherit'] });
    answers = createInterface(child.stdout)[Symbol.asyncIterator]();
  }
  child.stdin.write(`${JSON.stringify(order)}\n`);
  const { value = '{"error":"the client has exited"}' } = await answers.next();
  const result = JSON.parse(value) as Result;
  if (result.error !== undefined) throw new Error(`${order.load}: ${result.error}`);
  return result;
}

/** Ends the process, whose garbage collector would otherwise run beside later loads. */
export function stopGoClient(): void {
  child?.kill();
  child = undefined;
}
