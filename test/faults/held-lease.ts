import assert from 'node:assert/strict';
import type { MemberProcess } from '../support/processes/member-process.ts';
import { TooLate } from './while-in-time.ts';

/** A renewal forwarded to a stalled leader times out early enough for another attempt. */
const keepAliveTimeoutMs = 2_000;

/** A lease with a key, kept alive through a given member's JSON gateway. */
export class HeldLease {
  readonly id: string;
  readonly #ttlMs: number;
  #renewedAtMs: number;

  private constructor(id: string, ttlMs: number, grantedAtMs: number) {
    this.id = id;
    this.#ttlMs = ttlMs;
    this.#renewedAtMs = grantedAtMs;
  }

  static async grant(member: MemberProcess, ttlSeconds: number, key: string): Promise<HeldLease> {
    const askedAtMs = performance.now();
    const granted = await askGateway(member, 'lease/grant', { TTL: `${ttlSeconds}` });
    const id = granted['ID'] as string;
    const lease = new HeldLease(id, Number(granted['TTL']) * 1_000, askedAtMs);
    const [encodedKey, value] = [key, 'here'].map((text) => Buffer.from(text).toString('base64'));
    await askGateway(member, 'kv/put', { key: encodedKey, value, lease: id }).catch((error) => {
      if (!String(error).includes('lease not found')) throw error;
      lease.#lost(String(error));
    });
    return lease;
  }

  async keepAlive(member: MemberProcess): Promise<void> {
    const askedAtMs = performance.now();
    const request = { ID: this.id };
    const answer = await askGateway(member, 'lease/keepalive', request, keepAliveTimeoutMs);
    const { TTL } = answer['result'] as { TTL?: string };
    if (Number(TTL ?? 0) <= 0) this.#lost(JSON.stringify(answer));
    this.#renewedAtMs = askedAtMs;
  }

  /** While leadership moves there may be no answer; an answer without the lease is a failure. */
  async tryKeepAlive(member: MemberProcess): Promise<void> {
    await this.keepAlive(member).catch((error: unknown) => {
      if (error instanceof TooLate || error instanceof assert.AssertionError) throw error;
    });
  }

  /** `value` is the result of reading the lease's key. */
  assertHeld(value: string | undefined): void {
    if (value !== 'here') this.#lost(`its key holds ${value}`);
  }

  /** The lease must live for at least its TTL after the last successful renewal was sent. */
  #lost(how: string): never {
    const sinceMs = Math.round(performance.now() - this.#renewedAtMs);
    const words = `the lease is gone ${sinceMs} ms after it was renewed: ${how}`;
    if (sinceMs >= this.#ttlMs) throw new TooLate(words);
    assert.fail(words);
  }
}

async function askGateway(
  member: MemberProcess,
  path: string,
  body: Record<string, unknown>,
  timeoutMs = 30_000,
): Promise<Record<string, unknown>> {
  const response = await fetch(`${member.clientUrl}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  });
  const answer = (await response.json()) as Record<string, unknown>;
  if (!response.ok) throw new Error(JSON.stringify(answer));
  return answer;
}
