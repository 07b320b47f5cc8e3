import { setTimeout as sleep } from 'node:timers/promises';
import {
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from '../../../src/proto/generated/etcdserverpb.ts';
import type { EtcdClient } from '../../support/etcd-client.ts';
import { runUnaryLoad } from '../load/unary-load.ts';

const keyCount = 10_000;
const value = Buffer.alloc(256, 'v');
const all = { key: Buffer.from('load/'), rangeEnd: Buffer.from('load0') };
/** The member reads and sorts every key, and the client gets only a few. */
const list = encodeRangeRequest({
  ...all,
  limit: 100,
  serializable: true,
  sortOrder: RangeRequest_SortOrder.DESCEND,
  sortTarget: RangeRequest_SortTarget.MOD,
});

/** Load in a closed loop, which takes all the processor time that a member has. */
export class HeavyLoad {
  readonly counts = { puts: 0, lists: 0, errors: 0 };
  #sent = 0;

  async run(endpoint: string, client: EtcdClient, durationMs: number): Promise<void> {
    const endMs = performance.now() + durationMs;
    const isOver = (): boolean => performance.now() > endMs;
    const repeat = async (work: () => Promise<unknown>): Promise<void> => {
      while (!isOver()) {
        await work().catch(async (error: unknown) => {
          this.counts.errors += 1;
          console.log(`a request failed: ${String(error)}`);
          await sleep(1_000);
        });
      }
    };
    const call = (method: string, streams: number, next: () => Uint8Array, check: () => void) => {
      const [path, shape] = [`/etcdserverpb.KV/${method}`, { connections: 2, streams }];
      return repeat(() => runUnaryLoad([endpoint], path, shape, 2 ** 40, { next, check, isOver }));
    };
    const put = () =>
      encodePutRequest({ key: Buffer.from(`load/${this.#sent++ % keyCount}`), value });
    await Promise.all([
      call('Put', 100, put, () => (this.counts.puts += 1)),
      call(
        'Range',
        1,
        () => list,
        () => (this.counts.lists += 1),
      ),
      repeat(() => Promise.all([sleep(durationMs / 3), deleteAndCompact(client)])),
    ]);
  }
}

/** Deletes a ninth of the keys in one request, and compacts. */
async function deleteAndCompact(client: EtcdClient): Promise<void> {
  const some = { key: Buffer.from('load/1'), rangeEnd: Buffer.from('load/2') };
  await client.call('/etcdserverpb.KV/DeleteRange', encodeDeleteRangeRequest(some), () => {});
  const revision = (await client.put('compacted', '')).header?.revision ?? 0;
  await client.call('/etcdserverpb.KV/Compact', encodeCompactionRequest({ revision }), () => {});
}
