import { bytesOf } from '../../base/text/go-text.ts';
import type { Connection } from '../../client/connection.ts';
import { Watcher, type WatchUpdate } from '../../client/watcher.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import type { Output } from '../../command-support/terminal/output.ts';
import { etcdMessage } from '../../proto/errors.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  RangeRequest_SortOrder as order,
  type RequestOpInit,
  RangeRequest_SortTarget as sortTarget,
} from '../../proto/generated/etcdserverpb.ts';
import type { Event } from '../../proto/generated/mvccpb.ts';
import { prefixRange } from './key-range.ts';

export const makeMirror: CommandBody = {
  usage: '[options] <destination>',
  details: `Copies all keys, or those with a prefix, to the cluster at <destination>, then copies
their changes until stopped. Prints the number copied every thirty seconds.`,
  flags: [
    { name: 'dest-cacert', type: 'text', about: 'As --cacert, for the destination' },
    { name: 'dest-cert', type: 'text', about: 'As --cert, for the destination' },
    {
      name: 'dest-insecure-transport',
      type: 'bool',
      initial: 'true',
      about: 'As --insecure-transport, for the destination',
    },
    { name: 'dest-key', type: 'text', about: 'As --key, for the destination' },
    { name: 'dest-password', type: 'text', about: 'As --password, for the destination' },
    {
      name: 'dest-prefix',
      type: 'text',
      about: 'Prefix that replaces --prefix at the destination',
    },
    { name: 'dest-user', type: 'text', about: 'As --user, for the destination' },
    {
      name: 'max-txn-ops',
      type: 'unsigned',
      initial: '128',
      about: 'Maximum operations per transaction',
    },
    { name: 'no-dest-prefix', type: 'bool', about: 'Strip --prefix at the destination' },
    { name: 'prefix', type: 'text', about: 'Only keys with this prefix' },
    { name: 'rev', type: 'integer', about: 'Only changes, from this revision on' },
  ],
  run: runMirror,
};

const reportMs = 30_000;

async function runMirror({ args, flags, session }: Call): Promise<void> {
  const [destination, ...more] = args;
  if (destination === undefined || more.length > 0) {
    throw badArguments('make-mirror takes one destination argument');
  }
  const to = await session.connectToOther(destination, 'dest-');
  const from = await session.connect();
  const target = flags.text('dest-prefix');
  const isBare = flags.isOn('no-dest-prefix');
  if (isBare && target !== '') {
    const words = '`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time';
    throw badArguments(`${words}, choose one`);
  }
  const prefix = flags.text('prefix');
  const newPrefix = isBare ? '' : target || prefix;
  const mirror = new Mirror(from, to, prefix, newPrefix, flags.number('max-txn-ops'));
  const report = setInterval(() => mirror.report(session.output), reportMs);
  try {
    const revision = flags.number('rev');
    await mirror.follow(revision > 1 ? revision : (await mirror.copy()) + 1);
  } finally {
    clearInterval(report);
  }
}

const pageKeys = 1_000;

class Mirror {
  readonly #from: Connection;
  readonly #to: Connection;
  readonly #prefix: string;
  readonly #newPrefix: Uint8Array;
  readonly #operationsMax: number;
  #copied = 0;

  constructor(
    from: Connection,
    to: Connection,
    prefix: string,
    newPrefix: string,
    operationsMax: number,
  ) {
    this.#from = from;
    this.#to = to;
    this.#prefix = prefix;
    this.#newPrefix = bytesOf(newPrefix);
    this.#operationsMax = operationsMax;
  }

  report(output: Output): void {
    output.lines([String(this.#copied)]);
  }

  /** Copies all keys as they are at one revision, which it returns. */
  async copy(): Promise<number> {
    let { key } = prefixRange(this.#prefix);
    const { rangeEnd } = prefixRange(this.#prefix);
    let revision = 0;
    for (;;) {
      const page = await this.#from.call(
        methods.KV.Range,
        {
          key,
          rangeEnd,
          revision,
          limit: pageKeys,
          sortTarget: sortTarget.KEY,
          sortOrder: order.NONE,
        },
        Infinity,
      );
      revision ||= page.header?.revision ?? 0;
      for (const one of page.kvs) {
        const request = { key: this.#renamed(one.key), value: one.value };
        await this.#to.call(methods.KV.Put, request, Infinity);
        this.#copied += 1;
      }
      const last = page.kvs.at(-1);
      if (!page.more || last === undefined) return revision;
      key = Buffer.concat([last.key, Buffer.of(0)]);
    }
  }

  /** Copies every change from a revision on, with one transaction per source revision. */
  async follow(startRevision: number): Promise<never> {
    const failed = Promise.withResolvers<never>();
    let copying: Promise<void> = Promise.resolve();
    const tell = (news: WatchUpdate): void => {
      copying = copying.then(() => this.#take(news));
      copying.catch(failed.reject);
    };
    await new Watcher(this.#from).watch({ ...prefixRange(this.#prefix), startRevision }, tell);
    return await failed.promise;
  }

  async #take(news: WatchUpdate): Promise<void> {
    if (news.kind === 'lost') throw new Failure(exitCodes.error, news.reason.message);
    if (news.kind === 'over') throw new Failure(exitCodes.error, 'the watch has ended');
    if (news.response.compactRevision !== 0) {
      const words = etcdMessage('Compacted');
      throw new Failure(exitCodes.error, words);
    }
    let operations: RequestOpInit[] = [];
    let revision = 0;
    for (const event of news.response.events) {
      const next = event.kv?.modRevision ?? 0;
      if (next !== revision || operations.length >= this.#operationsMax) {
        await this.#change(operations);
        operations = [];
      }
      revision = next;
      operations.push(this.#operationOf(event));
    }
    await this.#change(operations);
  }

  async #change(success: readonly RequestOpInit[]): Promise<void> {
    if (success.length === 0) return;
    await this.#to.call(methods.KV.Txn, { success }, Infinity);
    this.#copied += success.length;
  }

  #operationOf({ type, kv }: Event): RequestOpInit {
    const key = this.#renamed(kv?.key ?? Buffer.alloc(0));
    return type === 1
      ? { requestDeleteRange: { key } }
      : { requestPut: { key, value: kv?.value ?? Buffer.alloc(0) } };
  }

  #renamed(key: Uint8Array): Uint8Array {
    return Buffer.concat([this.#newPrefix, key.subarray(bytesOf(this.#prefix).length)]);
  }
}
