/** A member's export, as `etcdctl snapshot save` gets it, and what a restore makes of it. */
import { createHash } from 'node:crypto';
import { latin1Text, utf8Bytes } from '../../src/base/bytes.ts';
import { importBuckets } from '../../src/etcd/state/apply/state-import.ts';
import { keyValuesIn } from '../../src/etcd/state/mvcc/entry-run.ts';
import { BboltFile } from '../../src/etcd/storage/snap/bbolt-reader.ts';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { decodeRangeRequest, encodeRangeRequest } from '../../src/proto/generated/etcdserverpb.ts';
import { decodeKeyValue } from '../../src/proto/generated/mvccpb.ts';
import { StateMachine } from '../support/member/state-machine.ts';
import { byteSourceOf } from '../support/storage/byte-source.ts';
import { MemoryBackend } from '../support/storage/memory-backend.ts';
import type { Client } from './client.ts';
import type { Cluster, Node } from './cluster.ts';
import { modelTextOf, textOf } from './workload.ts';

/** Reads a snapshot with `restMs` before each part. Undefined if it breaks off. */
export async function download(
  { world }: Cluster,
  client: Client,
  node: Node,
  restMs: number,
): Promise<BboltFile | undefined> {
  const stream = await client.stream(node, methods.Maintenance.Snapshot, {});
  const blobs: Uint8Array[] = [];
  for (;;) {
    await world.sleep(restMs);
    const response = await stream.next(5_000);
    if (response === undefined) break;
    blobs.push(response.blob);
  }
  const isWhole = !stream.isOpen && stream.error === undefined;
  stream.close();
  if (!isWhole) return undefined;
  const trailer = blobs.pop() ?? new Uint8Array();
  const bytes = Buffer.concat(blobs);
  if (!createHash('sha256').update(bytes).digest().equals(trailer)) {
    world.violate(`a snapshot of ${node.name} has a wrong hash`);
  }
  return new BboltFile(byteSourceOf(bytes));
}

/** Imports the file, and compares it with the model at its newest and its oldest revision. */
export async function checkExport({ world, oracle }: Cluster, what: string, file: BboltFile) {
  const backend = new MemoryBackend();
  await importBuckets(backend, file, () => Promise.resolve());
  const { state } = new StateMachine(backend);
  const model = oracle.catchUp();
  const all = { key: utf8Bytes('\0'), rangeEnd: utf8Bytes('\0') };
  for (const revision of [state.store.currentRevision, Math.max(1, state.store.compactRevision)]) {
    const { chunks } = state.store.range(
      decodeRangeRequest(encodeRangeRequest({ ...all, revision })),
    );
    const found = keyValuesIn(chunks).map((bytes) => textOf(decodeKeyValue(bytes)));
    const expected = model.liveAt(revision, '', '\0').map(modelTextOf);
    const extra = found.find((text) => !expected.includes(text));
    const missing = expected.find((text) => !found.includes(text));
    if (extra !== undefined) world.violate(`${what} brings back ${extra} at revision ${revision}`);
    if (missing !== undefined) world.violate(`${what} lacks ${missing} at revision ${revision}`);
  }
  return state;
}

/** Every record, as a line. */
export function recordsOf(file: BboltFile): string[] {
  return file
    .buckets()
    .flatMap((bucket) =>
      [...file.entries(bucket)].map(
        ([key, value]) =>
          `${bucket} ${JSON.stringify([latin1Text(key), latin1Text(value).trimEnd()])}`,
      ),
    );
}
