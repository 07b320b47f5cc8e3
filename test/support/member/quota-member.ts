/** An RpcMember with prefix quotas, and the calls that their tests share. */
import { prefixEnd, utf8Bytes } from '../../../src/base/bytes.ts';
import type { PrefixQuota } from '../../../src/base/reports/prefix-quotas.ts';
import type { PrefixQuotas } from '../../../src/etcd/api/service/prefix-quotas.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { PutRequestInit } from '../../../src/proto/generated/etcdserverpb.ts';
import { RpcMember } from './rpc-member.ts';

const { KV, Top } = methods;

export function quota(prefix: string, sizeBytes: number, mode: PrefixQuota['mode'] = 'Enforce') {
  return { prefix, sizeBytes, mode };
}

export function putOf(key: string, bytes: number, more: PutRequestInit = {}): PutRequestInit {
  return { key: utf8Bytes(key), value: new Uint8Array(bytes), ...more };
}

/** `ok`, or the code and message of the error. */
export function outcome(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    (error: Error) => error.message,
  );
}

export class QuotaMember extends RpcMember {
  readonly quotas = this.services.prefixQuotas as PrefixQuotas;

  constructor(backendQuotaBytes = 1_000_000) {
    const flags = ['--prefix-quota-file=unread', `--quota-backend-bytes=${backendQuotaBytes}`];
    super({ flags });
  }

  /** Resolves when the prefixes are counted. */
  async declare(...quotas: PrefixQuota[]): Promise<void> {
    this.quotas.declare(quotas);
    await this.scanned();
  }

  async scanned(): Promise<void> {
    while (this.quotas.report().some(({ isCounted }) => !isCounted)) await this.elapse(1);
    this.quotas.check();
  }

  put(key: string, bytes: number, more?: PutRequestInit, token?: string): Promise<string> {
    return outcome(this.ask(KV.Put, putOf(key, bytes, more), token === undefined ? {} : { token }));
  }

  /** Writes as through another member, which has not refused. */
  force(key: string, bytes: number): void {
    this.machine.apply({ put: putOf(key, bytes) });
  }

  async deletePrefix(prefix: string): Promise<number> {
    const key = utf8Bytes(prefix);
    return (await this.ask(KV.DeleteRange, { key, rangeEnd: prefixEnd(key) })).deleted;
  }

  async compact(revision = this.revision): Promise<void> {
    await this.machine.apply({ compaction: { revision } }).compaction?.done;
  }

  async usageOf(prefix: string) {
    const found = (await this.ask(Top.Quotas, {})).quotas.find((one) => one.prefix === prefix);
    if (found === undefined) throw new Error(`${prefix} has no quota`);
    return found;
  }
}
