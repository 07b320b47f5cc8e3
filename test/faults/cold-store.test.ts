/** A store that is larger than memory, and none of which is in it: only what is asked for is read. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { afterKey, utf8Bytes } from '../../src/base/bytes.ts';
import { encodeTxnRequest } from '../../src/proto/generated/etcdserverpb.ts';
import type { EtcdClient } from '../support/etcd-client.ts';
import { MemoryGroup } from '../support/processes/memory-group.ts';
import { withCluster } from '../support/processes/process-cluster.ts';
import { cannotSlowDown, SlowMachine } from './slow-machine.ts';

const keyCount = 40_000;
const namespaces = 20;
/** A value takes one page of 4 KiB. */
const value = new Uint8Array(3_000);
const pageBytes = 4_096;

/** As in Kubernetes, neighbouring keys were written far apart. */
const keyAt = (i: number): Uint8Array => utf8Bytes(`/pods/${100 + (i % namespaces)}/${i}`);

async function fill(client: EtcdClient): Promise<void> {
  for (let first = 0; first < keyCount; first += 100) {
    const success = Array.from({ length: 100 }, (_, i) => ({
      requestPut: { key: keyAt(first + i), value },
    }));
    await client.call('/etcdserverpb.KV/Txn', encodeTxnRequest({ success }), () => true);
  }
}

async function listInPages(client: EtcdClient, namespace: number): Promise<number> {
  const rangeEnd = utf8Bytes(`/pods/${100 + namespace}0`);
  for (let [key, listed] = [utf8Bytes(`/pods/${100 + namespace}/`), 0]; ; ) {
    const { kvs, more } = await client.range({ key, rangeEnd, limit: 500 });
    listed += kvs.length;
    if (!more) return listed;
    key = afterKey(kvs.at(-1)?.key ?? key);
  }
}

test('a list from a cold store reads less than two pages from the disk for each key', {
  skip: cannotSlowDown(),
}, async (t) => {
  const machine = new SlowMachine(1_000);
  const group = new MemoryGroup();
  group.limit(256);
  try {
    await withCluster(
      t,
      { size: 1, runBy: group.runBy, under: machine.folder },
      async (cluster) => {
        const member = cluster.member(0);
        const client = cluster.client(member);
        await fill(client);
        // Without the cache of recent writes, and with every page clean.
        await member.stop();
        await cluster.restart(member);
        // The check of each start reads the whole store, and may outlast the start.
        await member.logs(/("checked the store".*){2}/s);
        const [store] = globSync(`${member.config.dataDir}/**/state.lmdb`);
        execFileSync('dd', [`if=${store}`, 'iflag=nocache', 'count=0', 'status=none']);
        const readBytes = (): number =>
          Number(/^read_bytes: (\d+)/m.exec(readFileSync(`/proc/${member.pid}/io`, 'utf8'))?.[1]);
        // The first request may also load parts of the program.
        await client.range({ key: keyAt(0), rangeEnd: keyAt(1), countOnly: true });
        const before = readBytes();
        const listed = await listInPages(client, namespaces / 2);
        const pagesPerKey = (readBytes() - before) / pageBytes / listed;
        t.diagnostic(`${pagesPerKey.toFixed(2)} pages were read for each key`);
        assert.equal(listed, keyCount / namespaces);
        assert.ok(pagesPerKey > 0.5, 'the store was not cold');
        assert.ok(pagesPerKey < 2, `${pagesPerKey} pages for each key`);
      },
    );
  } finally {
    await group.remove();
    await machine.close();
  }
});
