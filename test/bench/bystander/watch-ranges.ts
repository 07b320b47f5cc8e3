import assert from 'node:assert/strict';
import { MessageReader } from '../../../src/etcd/transport/grpc/message-reader.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { WatchResponse } from '../../../src/proto/generated/etcdserverpb.ts';
import type { PlainConnection } from './plain-connection.ts';

const { Watch } = methods;

/** Watches ranges on one stream. Returns a reader of its responses, once all are created. */
export async function watchRanges(
  connection: PlainConnection,
  ranges: readonly { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }[],
): Promise<() => Promise<WatchResponse>> {
  const creates = ranges.map((range) => ({ createRequest: { ...range, prevKv: true } }));
  const chunks = connection.open(Watch.Watch, creates)[Symbol.asyncIterator]();
  const reader = new MessageReader({ bytesMax: 2 ** 24, encoding: 'identity', retain: () => true });
  const messages: Uint8Array[] = [];
  const next = async (): Promise<WatchResponse> => {
    while (messages.length === 0) {
      const chunk = (await chunks.next()).value as Buffer | undefined;
      assert.ok(chunk !== undefined, 'the watch has ended');
      reader.read(chunk, 0, chunk.length, (message) => messages.push(message));
    }
    const response = Watch.Watch.decodeResponse(messages.shift() as Uint8Array);
    assert.ok(!response.canceled, `a watcher is canceled: ${response.cancelReason || 'compacted'}`);
    return response;
  };
  for (const _range of ranges) assert.ok((await next()).created);
  return next;
}
