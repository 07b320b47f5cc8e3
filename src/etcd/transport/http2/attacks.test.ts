import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../../test/support/manual-clock.ts';
import { ended } from '../../../../test/support/member/ended.ts';
import {
  bidiPath,
  echoPath,
  listPath,
  stuckPath,
  type World,
  withPeer,
} from '../../../../test/support/network/http2-harness.ts';
import { grpcMessage, Http2Peer } from '../../../../test/support/network/http2-peer.ts';
import { limits } from '../../config/limits.ts';
import { unrefusableJob } from '../../scheduling/job.ts';
import { ErrorCode } from './errors.ts';
import { Flag, FrameType, PREFACE } from './frames.ts';

/**
 * Attacks that are cheap for a client, and the limit that stops each. The clock does not advance,
 * so token buckets never refill.
 */

const noBytes = Buffer.alloc(0);

async function assertCalmed(peer: Http2Peer, words: RegExp): Promise<void> {
  const goodbye = await peer.goAway();
  assert.equal(goodbye.code, ErrorCode.enhanceYourCalm);
  assert.match(goodbye.words, words);
  await peer.closed();
}

async function assertServed(peer: Http2Peer, id: number): Promise<void> {
  peer.headers(id, echoPath).message(id, Buffer.from('x'));
  assert.equal((await peer.answer(id)).blocks.at(-1)?.['grpc-status'], '0');
  assert.deepEqual(peer.all(FrameType.goAway), []);
}

test('rapid reset: endlessly opening and resetting streams ends the connection', async () => {
  await withPeer(async ({ peer, stuck, endings }) => {
    peer.together(() => {
      for (let i = 0; i <= limits.http2Resets.burst; i++) {
        peer.headers(2 * i + 1, stuckPath).message(2 * i + 1, Buffer.from('x'));
        peer.number(FrameType.rstStream, 2 * i + 1, ErrorCode.cancel);
      }
    });
    await assertCalmed(peer, /reset/);
    assert.ok(stuck.length <= limits.http2Resets.burst + 1);
    assert.deepEqual(ended(endings), { 'too-many-resets': 1 });
  });
});

test('calls that time out are no flood, however many they are', async () => {
  await withPeer(async ({ peer, clock, stuck }) => {
    peer.headers(1, bidiPath);
    let next = 3;
    for (let round = 0; round < 5; round += 1) {
      const ids = Array.from({ length: 5_000 }, () => (next += 2));
      peer.together(() => ids.forEach((id) => peer.headers(id, stuckPath).message(id, noBytes)));
      while (stuck.length < ids.length && !peer.isClosed) await turns(1);
      clock.advance(50);
      peer.together(() => ids.forEach((id) => peer.number(FrameType.rstStream, id, 8)));
      await turns();
      for (const finish of stuck.splice(0)) finish();
      await turns();
    }
    await assertServed(peer, next + 2);
  });
});

test('a member that was paused serves a client whose calls have timed out meanwhile', async () => {
  await withPeer(async ({ peer }) => {
    const ids = Array.from({ length: 6_000 }, (_, i) => 2 * i + 1);
    peer.together(() => {
      for (const id of ids) {
        peer.headers(id, stuckPath).message(id, noBytes);
        peer.number(FrameType.rstStream, id, ErrorCode.cancel);
      }
    });
    await assertServed(peer, 2 * ids.length + 1);
  });
});

test('work that goes on for reset streams counts as open streams', async () => {
  await withPeer(
    async ({ peer, stuck }) => {
      for (const id of [1, 3]) {
        peer.headers(id, stuckPath).message(id, Buffer.from('x'));
        peer.number(FrameType.rstStream, id, ErrorCode.cancel);
      }
      peer.headers(5, echoPath).message(5, Buffer.from('x'));
      assert.equal(await peer.reset(5), ErrorCode.refusedStream);
      for (const finish of stuck) finish();
      await turns(1);
      peer.headers(7, echoPath).message(7, Buffer.from('x'));
      const { blocks } = await peer.answer(7);
      assert.equal(blocks.at(-1)?.['grpc-status'], '0');
    },
    { streams: 2 },
  );
});

test('resets that the peer provokes from us count like its own', async () => {
  await withPeer(async ({ peer }) => {
    peer.together(() => {
      for (let i = 0; i <= limits.http2Resets.burst; i++) {
        peer.headers(2 * i + 1, stuckPath).number(FrameType.windowUpdate, 2 * i + 1, 0);
      }
    });
    await assertCalmed(peer, /reset/);
  });
});

test('streams above the announced number are refused, and the others go on', async () => {
  await withPeer(
    async ({ peer, stuck }) => {
      for (const id of [1, 3, 5]) peer.headers(id, stuckPath).message(id, Buffer.from('x'));
      assert.equal(await peer.reset(5), ErrorCode.refusedStream);
      stuck[0]?.();
      const { blocks } = await peer.answer(1);
      assert.equal(blocks.at(-1)?.['grpc-status'], '0');
    },
    { streams: 2 },
  );
});

test('a header block that never ends is cut off, in large chunks or in empty ones', async () => {
  for (const chunk of [Buffer.alloc(16_384), Buffer.alloc(0)]) {
    await withPeer(async ({ peer }) => {
      peer.frame(FrameType.headers, 0, 1, chunk);
      for (let i = 0; i <= limits.http2ContinuationFramesMax; i++) {
        peer.frame(FrameType.continuation, 0, 1, chunk);
      }
      await assertCalmed(peer, /header block/);
    });
  }
});

test('a header list that is small on the wire and huge in memory is refused', async () => {
  await withPeer(async ({ peer }) => {
    const large = Buffer.concat([Buffer.from('4001617fd10f', 'hex'), Buffer.alloc(2_128, 0x62)]);
    const bomb = Buffer.concat([large, Buffer.alloc(8_000, 0xbe)]);
    peer.frame(FrameType.headers, Flag.endHeaders | Flag.endStream, 1, bomb);
    const { blocks } = await peer.answer(1);
    assert.equal(blocks[0]?.[':status'], '431');
    peer.headers(3, echoPath).message(3, Buffer.from('x'));
    assert.deepEqual((await peer.answer(3)).body.subarray(5), Buffer.from('x'));
  });
});

test('a flood of empty DATA frames ends the connection', async () => {
  await withPeer(async ({ peer }) => {
    peer.headers(1, bidiPath);
    for (let i = 0; i <= limits.http2EmptyFrames.burst; i++) peer.frame(FrameType.data, 0, 1);
    await assertCalmed(peer, /without content/);
  });
});

test('DATA frames that are nothing but padding count as empty', async () => {
  await withPeer(async ({ peer }) => {
    peer.headers(1, bidiPath);
    const padding = Buffer.from([3, 0, 0, 0]);
    for (let i = 0; i <= limits.http2EmptyFrames.burst; i++) {
      peer.frame(FrameType.data, Flag.padded, 1, padding);
    }
    await assertCalmed(peer, /without content/);
  });
});

test('a flood of SETTINGS ends the connection', async () => {
  await withPeer(async ({ peer }) => {
    for (let i = 0; i <= limits.http2Settings.burst; i++) peer.settings([[4, 65_535]]);
    await assertCalmed(peer, /SETTINGS/);
  });
});

test('the third early ping ends the connection in the words of gRPC', async () => {
  await withPeer(async ({ peer, clock }) => {
    peer.headers(1, stuckPath).message(1, Buffer.from('x'));
    const ping = Buffer.alloc(8, 1);
    for (let i = 0; i < 3; i++) {
      peer.frame(FrameType.ping, 0, 0, ping);
      clock.advance(limits.grpcPingMsMin);
    }
    await peer.until(() => peer.all(FrameType.ping).length === 3);
    for (let i = 0; i < 4; i++) peer.frame(FrameType.ping, 0, 0, ping);
    await assertCalmed(peer, /^too_many_pings$/);
    assert.equal(
      peer.all(FrameType.ping).every(({ flags }) => flags === Flag.ack),
      true,
    );
  });
});

test('the flags say how often a client may ping, and when a silent one is asked', async () => {
  const keepalive = { clientPingMsMin: 100, intervalMs: 1_000, timeoutMs: 500 };
  await withPeer(
    async ({ peer, clock }) => {
      peer.headers(1, stuckPath).message(1, Buffer.from('x'));
      for (let i = 1; i <= 5; i++) {
        peer.frame(FrameType.ping, 0, 0, Buffer.alloc(8, 1));
        await peer.until(() => peer.all(FrameType.ping).length === i);
        clock.advance(100);
      }
      clock.advance(1_000);
      await peer.until(() => peer.all(FrameType.ping).length === 6);
      clock.advance(750);
      await peer.closed();
    },
    { keepalive },
  );
});

test('more DATA than a window allows ends its stream, or the connection', async () => {
  await withPeer(async ({ peer, streams }) => {
    peer.headers(1, bidiPath);
    await peer.until(() => peer.frames.length > 0);
    await turns(1);
    streams[0]?.pause();
    const full = Buffer.alloc(16_384);
    for (let sent = 0; sent <= limits.http2StreamWindowBytes; sent += full.length) {
      peer.frame(FrameType.data, 0, 1, full);
    }
    assert.equal(await peer.reset(1), ErrorCode.flowControlError);
  });
});

test('windows that overflow end their stream, or the connection', async () => {
  await withPeer(async ({ peer }) => {
    peer.headers(1, stuckPath).number(FrameType.windowUpdate, 1, 0x7fffffff);
    assert.equal(await peer.reset(1), ErrorCode.flowControlError);
    peer.number(FrameType.windowUpdate, 0, 0x7fffffff);
    assert.equal((await peer.goAway()).code, ErrorCode.flowControlError);
  });
});

test('a response is reset only if it is not read while other work waits for memory', async () => {
  const run = async ({ peer, streams, clock, memory, endings }: World): Promise<void> => {
    peer.settings([[4, 0]]);
    for (const id of [1, 3]) peer.headers(id, listPath).message(id, Buffer.from('go'));
    await peer.until(() => peer.all(FrameType.settings).length >= 3 && streams.length === 2);
    for (const stream of streams) stream.write(new Uint8Array(500_000));
    const resetsAfterSlowReading = async (): Promise<number[]> => {
      for (let period = 0; period < 3; period += 1) {
        peer.number(FrameType.windowUpdate, 3, 1);
        await turns();
        clock.advance(limits.sharing.stalledMs);
        await turns();
      }
      return peer.all(FrameType.rstStream).map(({ streamId }) => streamId);
    };
    assert.deepEqual(await resetsAfterSlowReading(), []);
    void memory.room(unrefusableJob('a list'), 900_000);
    assert.deepEqual(await resetsAfterSlowReading(), [1]);
    assert.deepEqual(ended(endings), { 'response-stalled': 1 });
  };
  await withPeer(run, { capacityBytes: 1_000_000 });
});

test('bytes that several unsent responses share count once', async () => {
  await withPeer(async ({ peer, streams, memory }) => {
    peer.settings([[4, 10_000]]);
    for (const id of [1, 3, 5]) peer.headers(id, listPath).message(id, Buffer.from('go'));
    await peer.until(() => peer.all(FrameType.settings).length >= 3 && streams.length === 3);
    const events = new Uint8Array(1_000_000);
    for (const stream of streams) stream.write(events.subarray(0));
    await turns();
    assert.equal(Math.round(memory.heldBytes / events.length), 1);
  });
});

test('streams that we refuse do not count as resets, nor do their late frames', async () => {
  const run = async ({ peer, stuck }: World): Promise<void> => {
    const ids = Array.from({ length: 1.5 * limits.http2Resets.burst }, (_, i) => 2 * i + 1);
    peer.together(() => {
      for (const id of ids) peer.headers(id, stuckPath);
      for (const id of ids) peer.message(id, Buffer.from('x'));
    });
    assert.equal(await peer.reset(ids.at(-1) as number), ErrorCode.refusedStream);
    await turns();
    stuck[0]?.();
    assert.equal((await peer.answer(1)).blocks.at(-1)?.['grpc-status'], '0');
    assert.deepEqual(peer.all(FrameType.goAway), []);
  };
  await withPeer(run, { streams: 1 });
});

test('unread responses that could not wait for memory are bounded', async () => {
  const run = async ({ peer, memory }: World): Promise<void> => {
    peer.settings([[4, 0]]);
    for (let id = 1; id < 1_000; id += 2)
      peer.headers(id, echoPath).message(id, Buffer.alloc(16_000));
    assert.equal((await peer.answer(999)).blocks[0]?.['grpc-status'], '8');
    assert.ok(memory.heldBytes < 1.1 * limits.http2UnreadAnswersBytes);
  };
  await withPeer(run, { capacityBytes: 1_000_000 });
});

test('long input waits for its turn when the loop is busy, and keeps its order', async () => {
  await withPeer(async ({ peer, scheduler }) => {
    Object.defineProperty(scheduler, 'hasTime', { value: false });
    let pauses = 0;
    peer.serverSide.on('pause', () => (pauses += 1));
    const ids = [1, 3, 5, 7, 9, 11];
    for (const id of ids)
      peer.headers(id, echoPath).message(id, Buffer.alloc(id % 4 === 1 ? 12_000 : 5));
    for (const id of ids) assert.equal((await peer.answer(id)).blocks.at(-1)?.['grpc-status'], '0');
    assert.ok(pauses > 0);
  });
});

test('hoarded answers end the connection after a while; a watcher that sleeps stays', async () => {
  for (const [bytes, isEnded] of [
    [2 * limits.http2StalledBytes, true],
    [1_000, false],
  ] as const) {
    await withPeer(async ({ peer, streams, clock }) => {
      peer
        .settings([[4, 0]])
        .headers(1, listPath)
        .message(1, Buffer.from('go'));
      await peer.until(() => peer.all(FrameType.settings).length >= 3);
      streams[0]?.write(new Uint8Array(bytes));
      clock.advance(2 * limits.http2SuperviseMs + limits.http2StalledMs);
      if (isEnded) await assertCalmed(peer, /not read/);
      else assert.equal(peer.isClosed, false);
    });
  }
});

test('a peer that sends and does not read is not read either', async () => {
  await withPeer(async ({ peer }) => {
    peer.settings([[4, 2 ** 30]]).number(FrameType.windowUpdate, 0, 2 ** 30);
    peer.stopReading();
    const request = Buffer.alloc(10_000);
    for (let i = 0; i < 1_000; i++) peer.headers(2 * i + 1, echoPath).message(2 * i + 1, request);
    await turns(50);
    const { writableLength } = peer.serverSide;
    assert.ok(writableLength < 3 * limits.http2SocketUnsentBytesMax, `${writableLength} bytes`);
    peer.readOn();
    await peer.answer(1_999);
  });
});

test('unfinished requests held for one connection are bounded', async () => {
  await withPeer(async ({ peer }) => {
    const announced = Buffer.alloc(16_384);
    announced.writeUInt32BE(3 * 1024 * 1024, 1);
    const rest = Buffer.alloc(16_384);
    let id = 1;
    for (let sent = 0; sent <= limits.http2UnreadBytesMax; id += 2) {
      peer.headers(id, echoPath).frame(FrameType.data, 0, id, announced);
      for (let i = 0; i < 60; i++) peer.frame(FrameType.data, 0, id, rest);
      sent += 61 * 16_384;
      await turns(1);
    }
    const refused = () => peer.all(FrameType.headers);
    await peer.until(() => refused().length > 0);
    const { blocks } = await peer.answer((refused()[0] as { streamId: number }).streamId);
    assert.equal(blocks[0]?.['grpc-status'], '8');
  });
});

test('whole requests that lack only the end of their streams are bounded', async () => {
  await withPeer(async (world) => {
    const { peer } = world;
    const whole = grpcMessage(Buffer.alloc(1024 * 1024));
    const request = async (id: number): Promise<void> => {
      peer.headers(id, echoPath);
      for (let at = 0; at < whole.length; at += 16_384) {
        peer.frame(FrameType.data, 0, id, whole.subarray(at, at + 16_384));
      }
      await turns(1);
    };
    let id = 1;
    const refused = () => peer.all(FrameType.headers)[0];
    for (; refused() === undefined; id += 2) {
      assert.ok(id < 140, 'more than 64 MiB are held');
      await request(id);
    }
    const { blocks } = await peer.answer(refused()?.streamId as number);
    assert.equal(blocks[0]?.['grpc-status'], '8');
    // Closed streams make room for others.
    for (let gone = 1; gone < id; gone += 2) {
      peer.number(FrameType.rstStream, gone, ErrorCode.cancel);
    }
    await request(id);
    peer.frame(FrameType.data, Flag.endStream, id);
    await peer.until(() => peer.all(FrameType.headers).length === 2);
    assert.equal(world.handled, 1);
  });
});

test('a connection without SETTINGS is cut when its time is up', async () => {
  await withPeer(
    async ({ peer, clock }) => {
      peer.send(PREFACE);
      clock.advance(limits.http2HandshakeMs);
      await peer.closed();
    },
    { greets: false },
  );
});

test('a silent connection is pinged after two hours and closed if it does not reply', async () => {
  await withPeer(async ({ peer, clock, endings }) => {
    await peer.until(() => peer.all(FrameType.settings).length >= 2);
    clock.advance(limits.grpcKeepaliveMs);
    await peer.until(() => peer.all(FrameType.ping).length === 1);
    peer.frame(FrameType.ping, Flag.ack, 0, peer.all(FrameType.ping)[0]?.payload);
    await turns(1);
    clock.advance(limits.grpcKeepaliveTimeoutMs);
    assert.equal(peer.isClosed, false);
    clock.advance(limits.grpcKeepaliveMs);
    clock.advance(limits.grpcKeepaliveTimeoutMs);
    await peer.closed();
    assert.deepEqual(ended(endings), { 'ping-unanswered': 1 });
  });
});

test('after an error the connection is cut even if the peer keeps its side open', async () => {
  await withPeer(async ({ peer, clock }) => {
    peer.frame(FrameType.data, 0, 1, Buffer.from('x'));
    assert.equal((await peer.goAway()).code, ErrorCode.protocolError);
    clock.advance(limits.http2LingerMs);
    await peer.closed();
  });
});

test('malformed requests reset their stream and nothing else', async () => {
  const good = [':method', 'POST', ':scheme', 'http', ':path', echoPath];
  const cases: Record<string, readonly string[]> = {
    'a capital letter': [...good, 'Te', 'trailers'],
    'a connection field': [...good, 'connection', 'close'],
    'te other than trailers': [...good, 'te', 'gzip'],
    'a second path': [...good, ':path', '/x'],
    'no scheme': [':method', 'POST', ':path', echoPath],
    'an unknown pseudo-header': [...good, ':x', 'y'],
    'a pseudo-header after others': ['te', 'trailers', ...good],
    'a line break in a value': [...good, 'token', 'a\r\nb'],
    'an empty name': [...good, '', 'x'],
    'two lengths': [...good, 'content-length', '1', 'content-length', '2'],
  };
  await withPeer(async (world) => {
    const { peer } = world;
    let id = 1;
    for (const [what, fields] of Object.entries(cases)) {
      peer.block(id, fields, Flag.endHeaders | Flag.endStream);
      assert.equal(await peer.reset(id), ErrorCode.protocolError, what);
      id += 2;
    }
    peer.headers(id, echoPath).message(id, Buffer.from('x'));
    await peer.answer(id);
    assert.equal(world.handled, 1);
  });
});

test('frames that break the protocol end the connection with the right code', async () => {
  const cases: readonly (readonly [string, ErrorCode, (peer: Http2Peer) => void])[] = [
    [
      'padding as long as its frame',
      1,
      (p) => p.headers(1, bidiPath).frame(0, 8, 1, Buffer.from([1])),
    ],
    ['DATA on an idle stream', 1, (p) => p.frame(FrameType.data, 0, 1, Buffer.from('x'))],
    ['HEADERS on an even stream', 1, (p) => p.headers(2, echoPath)],
    ['an identifier below an earlier one', 1, (p) => p.headers(5, bidiPath).headers(3, bidiPath)],
    ['PUSH_PROMISE', 1, (p) => p.frame(FrameType.pushPromise, 4, 1, Buffer.alloc(4))],
    ['CONTINUATION alone', 1, (p) => p.frame(FrameType.continuation, 4, 1)],
    ['a frame within a header block', 1, (p) => p.frame(1, 0, 1).frame(6, 0, 0, Buffer.alloc(8))],
    ['RST_STREAM of an idle stream', 1, (p) => p.number(FrameType.rstStream, 1, 8)],
    ['a frame above 16 KiB', 6, (p) => p.send(Buffer.from('00400100000000000100', 'hex'))],
    ['a PING of seven bytes', 6, (p) => p.frame(FrameType.ping, 0, 0, Buffer.alloc(7))],
    ['a broken header block', 9, (p) => p.frame(1, 5, 1, Buffer.from('ffffffffff', 'hex'))],
  ];
  for (const [what, code, attack] of cases) {
    await withPeer(async ({ peer }) => {
      attack(peer);
      assert.equal((await peer.goAway()).code, code, what);
      await peer.closed();
    });
  }
});

test('priorities and unknown frames are ignored', async () => {
  await withPeer(async ({ peer }) => {
    peer.frame(FrameType.priority, 0, 9, Buffer.from([0, 0, 0, 1, 16]));
    peer.frame(0x42, 0xff, 77, Buffer.from('unknown'));
    peer.headers(1, echoPath).message(1, Buffer.from('x'));
    assert.equal((await peer.answer(1)).blocks.at(-1)?.['grpc-status'], '0');
  });
});

test('a frame that arrives byte by byte is understood', async () => {
  await withPeer(
    async ({ peer }) => {
      const recorder = new Http2Peer();
      const sent: Buffer[] = [];
      recorder.serverSide.on('data', (chunk: Buffer) => sent.push(chunk));
      recorder.greet().headers(1, echoPath).message(1, Buffer.from('in chunks'));
      await turns(1);
      recorder.destroy();
      for (const byte of Buffer.concat(sent)) peer.send(Buffer.from([byte]));
      assert.equal((await peer.answer(1)).body.toString('latin1', 5), 'in chunks');
    },
    { greets: false },
  );
});
