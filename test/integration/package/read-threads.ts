import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { utf8Bytes, utf8Text } from '../../../src/base/bytes.ts';
import { EtcdClient } from '../../support/etcd-client.ts';
import { until } from '../../support/until.ts';

/**
 * Lists more than the cache holds, until a thread has read some of it. The event loop stands in for
 * a thread that cannot run, so only the metrics would show that.
 */
export async function listsOnThread(url: string): Promise<void> {
  const client = new EtcdClient(new URL(url).host);
  const values = Array.from({ length: 2_000 }, (_, i) => `${i}`.padEnd(20_000, `${i}`));
  const total = async (name: string): Promise<number> => {
    const text = await (await fetch(`${url}/metrics`)).text();
    return Number(new RegExp(`^etcd_ts_read_thread_${name}_total (\\d+)`, 'm').exec(text)?.[1]);
  };
  try {
    for (let at = 0; at < values.length; at += 50) {
      const some = values.slice(at, at + 50);
      await Promise.all(some.map((value, i) => client.put(`list/${1_000 + at + i}`, value)));
    }
    const listed = await until('a thread has read or failed', async () => {
      const all = { key: utf8Bytes('list/'), rangeEnd: utf8Bytes('list0') };
      const [{ kvs }] = await Promise.all([client.range(all), client.range(all)]);
      const hasRun = (await total('slices')) + (await total('failures')) > 0;
      return (hasRun || availableParallelism() === 1) && kvs.map(({ value }) => utf8Text(value));
    });
    assert.ok(listed.join() === values.join(), 'the list has the values that were put');
    assert.equal(await total('failures'), 0);
  } finally {
    client.close();
  }
}
