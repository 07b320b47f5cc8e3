import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { utf8Bytes } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { decodeWatchResponse, encodeWatchRequest } from '../../../proto/generated/etcdserverpb.ts';

const root = { ':certificate': 'root' };
const asProxy = { prevKv: true, progressNotify: true };
const denied = '7 etcdserver: permission denied';

/** A stream of the user ann, who may read the keys from b to d. */
async function streamOfAnn() {
  const member = new RpcMember();
  await member.enableUsers('secret');
  const stream = member.open(methods.Watch.Watch.path, { ':certificate': 'ann' });
  return {
    member,
    stream,
    put: (key: string) => member.ask(methods.KV.Put, { key: utf8Bytes(key) }, root),
    deleteAnn: () => member.ask(methods.Auth.UserDelete, { name: 'ann' }, root),
    watch: (key: string, options: object) => {
      stream.onMessage(encodeWatchRequest({ createRequest: { key: utf8Bytes(key), ...options } }));
      return turns();
    },
    /** What has come since the last call. */
    news: () =>
      stream.written.splice(0).map((bytes) => {
        const { watchId, created, canceled, compactRevision, events } = decodeWatchResponse(bytes);
        if (created) return `${watchId} ${canceled ? 'refused' : 'created'}`;
        if (canceled) return `${watchId} resume at ${compactRevision}`;
        return `${watchId} ${events.length} events`;
      }),
  };
}

test("a proxy's watches are canceled where they stand before a deleted user's stream fails", async () => {
  const { member, stream, put, deleteAnn, watch, news } = await streamOfAnn();
  await watch('b', asProxy);
  await watch('c', asProxy);
  await watch('b', {});
  await put('b');
  assert.deepEqual(news().sort(), [
    '0 1 events',
    '0 created',
    '1 created',
    '2 1 events',
    '2 created',
  ]);
  await deleteAnn();
  await put('b');
  await put('other');
  await member.elapse(1_000);
  assert.deepEqual(news(), ['0 resume at 3', '1 resume at 5']);
  assert.equal(stream.ending, undefined, 'the failure must not overtake them');
  await member.elapse(1_000);
  assert.deepEqual([news(), stream.ending], [[], denied]);
});

test('a deleted user gets no event, progress or lasting stream by watching as a proxy', async () => {
  const { member, stream, put, deleteAnn, watch, news } = await streamOfAnn();
  await put('secret');
  await watch('b', asProxy);
  await deleteAnn();
  stream.onMessage(encodeWatchRequest({ progressRequest: {} }));
  for (let round = 0; stream.ending === undefined; round += 1) {
    assert.ok(round < 20, 'the stream ends');
    await watch('secret', { ...asProxy, startRevision: 1 });
    await put('secret');
    await member.elapse(1_000);
  }
  assert.equal(stream.ending, denied);
  assert.deepEqual(
    news().filter((line) => !/created|resume/.test(line)),
    [],
  );
});

test('a streamed list sends no further page once its user is deleted, and fails', async () => {
  const { member, put } = await streamOfAnn();
  for (let i = 0; i < 25; i += 1) await put(`b${i}`);
  const { path, encodeRequest } = methods.KV.RangeStream;
  const list = member.open(path, { ':certificate': 'ann' });
  // Both pages come from one read, so the second has passed its permission check already.
  list.writeInChunks = (chunks) => {
    const header = { username: 'root', authRevision: member.machine.state.auth.revision };
    member.machine.apply({ header, authUserDelete: { name: 'ann' } });
    return list.write(Buffer.concat(chunks));
  };
  list.onMessage(encodeRequest({ key: utf8Bytes('b'), rangeEnd: utf8Bytes('c') }));
  await turns(500);
  assert.deepEqual([list.written.length, list.ending], [1, denied]);
});
