/** Clients that come close to a limit are served. One step further, the true reason is reported. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { ended } from '../../../../test/support/member/ended.ts';
import {
  bidiPath,
  echoPath,
  listPath,
  stuckPath,
  withPeer,
} from '../../../../test/support/network/http2-harness.ts';
import { grpcMessage, type Http2Peer } from '../../../../test/support/network/http2-peer.ts';
import { limits } from '../../config/limits.ts';
import { Flag, FrameType } from './frames.ts';

const MIB = 1024 * 1024;
const short = Buffer.from('x');
const noWindow = [[4, 0]] as const;

async function statusOf(peer: Http2Peer, id: number): Promise<string | undefined> {
  return (await peer.answer(id)).blocks.at(-1)?.['grpc-status'];
}

function echo(peer: Http2Peer, id: number, fields: readonly string[] = []) {
  return statusOf(peer.headers(id, echoPath, fields).message(id, short), id);
}

/** Sends in full frames, and lets the server read each half of a window. */
async function upload(peer: Http2Peer, id: number, bytes: Buffer): Promise<void> {
  for (let from = 0; from < bytes.length; from += MIB / 2) {
    peer.together(() => {
      for (let at = from; at < Math.min(from + MIB / 2, bytes.length); at += 16_384)
        peer.frame(FrameType.data, 0, id, bytes.subarray(at, at + 16_384));
    });
    await turns(2);
  }
}

test('a client that greets just in time is served', async () => {
  for (const isInTime of [true, false]) {
    await withPeer(
      async ({ peer, clock, endings }) => {
        clock.advance(limits.http2HandshakeMs - (isInTime ? 1 : 0));
        if (isInTime) assert.equal(await echo(peer.greet(), 1), '0');
        assert.deepEqual(ended(endings), isInTime ? {} : { 'silent-connection': 1 });
      },
      { greets: false },
    );
  }
});

test('a client may fill the window of a paused stream to its last byte', async () => {
  await withPeer(async ({ peer, streams, endings }) => {
    peer.headers(1, bidiPath);
    await turns();
    streams[0]?.pause();
    await upload(peer, 1, grpcMessage(Buffer.alloc(limits.http2StreamWindowBytes - 5)));
    assert.equal(await echo(peer, 3), '0');
    assert.deepEqual(ended(endings), {});
    await peer.frame(FrameType.data, 0, 1, short).reset(1);
    assert.deepEqual(ended(endings), { 'protocol-error': 1 });
  });
});

test('a client may tune its windows every second, and end each request with an empty frame', async () => {
  await withPeer(async ({ peer, clock, endings }) => {
    let id = 1;
    for (let second = 0; second < 2 * limits.http2Settings.burst; second += 1) {
      peer.together(() => {
        peer.settings([[4, 65_535 + second]]);
        for (let call = 0; call < 10; call += 1, id += 2)
          peer
            .headers(id, echoPath)
            .message(id, short, false)
            .frame(FrameType.data, Flag.endStream, id);
      });
      await turns(1);
      clock.advance(1_000);
    }
    assert.equal(await echo(peer, id), '0');
    assert.deepEqual(ended(endings), {});
    for (let i = 0; i <= limits.http2Settings.burst; i += 1) peer.settings([]);
    await peer.closed();
    assert.deepEqual(ended(endings), { 'frame-flood': 1 });
  });
});

test("Go's bandwidth ping is answered after 32 KiB, and any other ping at once", async () => {
  await withPeer(async ({ peer }) => {
    const [bandwidth, keepalive] = [Buffer.of(2, 4, 16, 16, 9, 14, 7, 7), Buffer.alloc(8)];
    let id = 1;
    const acksAfter = async (bytes: number, ping?: Buffer): Promise<number> => {
      id += 2;
      await statusOf(peer.headers(id, echoPath).message(id, Buffer.alloc(bytes)), id);
      peer.number(FrameType.windowUpdate, 0, bytes);
      if (ping !== undefined) peer.frame(FrameType.ping, 0, 0, ping);
      await turns(4);
      return peer.all(FrameType.ping).length;
    };
    assert.equal(await acksAfter(10_000, bandwidth), 0);
    assert.equal(await acksAfter(10_000, keepalive), 1);
    assert.equal(await acksAfter(10_000), 1);
    assert.equal(await acksAfter(10_000), 2);
    // A large response must not wait for wider windows.
    for (let i = 0; i < 3; i += 1) await acksAfter(15_000);
    assert.equal(await acksAfter(1, bandwidth), 3);
    const payloads = peer.all(FrameType.ping).map(({ payload }) => payload);
    assert.deepEqual(payloads, [keepalive, bandwidth, bandwidth]);
  });
});

test('a watcher may ping at the shortest interval while nothing is sent to it', async () => {
  await withPeer(async ({ peer, clock, endings }) => {
    peer.headers(1, bidiPath);
    const pingEvery = async (ms: number): Promise<void> => {
      for (let i = 0; i < 10; i += 1) {
        clock.advance(ms);
        peer.frame(FrameType.ping, 0, 0, Buffer.alloc(8));
        await turns(1);
      }
    };
    await pingEvery(limits.grpcPingMsMin);
    assert.deepEqual([peer.all(FrameType.ping).length, ended(endings)], [10, {}]);
    await pingEvery(limits.grpcPingMsMin - 1);
    assert.deepEqual(ended(endings), { 'too-many-pings': 1 });
  });
});

test('a client that reads a little every four minutes keeps its large response', async () => {
  await withPeer(async ({ peer, streams, clock, endings }) => {
    peer.settings(noWindow).headers(1, listPath).message(1, short);
    await turns();
    streams[0]?.write(new Uint8Array(2 * limits.http2StalledBytes));
    for (let i = 0; i < 3; i += 1) {
      clock.advance(240_000);
      peer.number(FrameType.windowUpdate, 1, 100);
      await turns();
    }
    assert.deepEqual([peer.all(FrameType.data).length, ended(endings)], [3, {}]);
    clock.advance(limits.http2StalledMs + 2 * limits.http2SuperviseMs);
    assert.deepEqual(ended(endings), { 'responses-unread': 1 });
  });
});

test('a client may keep the announced number of streams open, replacing each that ends', async () => {
  await withPeer(
    async ({ peer, stuck, endings }) => {
      peer.headers(1, stuckPath).message(1, short);
      for (let id = 3; id < 20; id += 2) {
        peer.headers(id, stuckPath).message(id, short);
        await turns(1);
        stuck.shift()?.();
        assert.equal(await statusOf(peer, id - 2), '0');
      }
      assert.deepEqual(ended(endings), {});
      await peer.headers(21, stuckPath).headers(23, stuckPath).reset(23);
      assert.deepEqual(ended(endings), { 'too-many-streams': 1 });
    },
    { streams: 2 },
  );
});

test('a request of exactly the largest size is served, and so is one with a long token', async () => {
  await withPeer(async (world) => {
    const { peer, server, endings } = world;
    await upload(peer.headers(1, echoPath), 1, grpcMessage(Buffer.alloc(server.receiveBytesMax)));
    peer.frame(FrameType.data, Flag.endStream, 1);
    peer.headers(3, echoPath, ['token', 'a'.repeat(16_000)]).message(3, short);
    await turns();
    assert.deepEqual([world.handled, ended(endings)], [2, {}]);
    const larger = grpcMessage(Buffer.alloc(server.receiveBytesMax + 1)).subarray(0, 100);
    assert.equal(
      await statusOf(peer.headers(5, echoPath).frame(FrameType.data, 0, 5, larger), 5),
      '8',
    );
    assert.deepEqual(ended(endings), { 'request-too-large': 1 });
  });
});

test('a client may have 64 MiB of requests under way at once', async () => {
  await withPeer(async ({ peer, server, endings }) => {
    const unfinished = grpcMessage(Buffer.alloc(server.receiveBytesMax)).subarray(0, -1);
    let id = 1;
    for (let bytes = 0; bytes < limits.http2UnreadBytesMax; bytes += 4 * MIB, id += 2)
      await upload(peer.headers(id, echoPath), id, unfinished);
    assert.equal(await echo(peer, id), '0');
    assert.deepEqual(ended(endings), {});
    await upload(peer.headers(id + 2, echoPath), id + 2, unfinished.subarray(0, 100));
    assert.deepEqual(ended(endings), { 'request-memory': 1 });
  });
});

test('a client may leave 4 MiB of responses to writes unread while memory is exhausted', async () => {
  await withPeer(
    async ({ peer, endings }) => {
      peer.settings(noWindow);
      let id = 1;
      const write = (): void => {
        peer.headers(id, echoPath).message(id, Buffer.alloc(16_000));
        id += 2;
      };
      for (let bytes = 0; bytes <= limits.http2UnreadAnswersBytes; bytes += 16_005) write();
      while (peer.all(FrameType.headers).length < (id - 1) / 2) await turns(1);
      assert.deepEqual(ended(endings), {});
      write();
      assert.equal(await statusOf(peer, id - 2), '8');
      assert.deepEqual(ended(endings), { 'response-dropped': 1 });
    },
    { capacityBytes: 1_000_000 },
  );
});

test('calls that are open or on their way are served during a drain and a stop', async () => {
  for (const reason of ['draining', 'stopping']) {
    await withPeer(async ({ peer, server, stuck, endings }) => {
      peer.headers(1, stuckPath).message(1, short);
      await turns();
      if (reason === 'draining') server.dismissClients(reason);
      else void server.stop(1_000, true);
      await peer.goAway();
      assert.equal(await echo(peer, 3), '0');
      stuck[0]?.();
      assert.equal(await statusOf(peer, 1), '0');
      assert.deepEqual(ended(endings), { [reason]: 1 });
    });
  }
});
