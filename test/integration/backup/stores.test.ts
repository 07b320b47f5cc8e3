/** The contract of `Store`, against a folder and an emulator of each cloud. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { FileExists, type Store } from '../../../src/backup/destination/store.ts';
import {
  type Asked,
  forward,
  type Script,
  ScriptedCloud,
  storeOf,
} from '../../support/network/scripted-cloud.ts';
import { DbWorld } from '../../support/storage/db-fixture.ts';
import { azureWithSas, type Emulator, emulators } from './cloud-emulators.ts';
import { bucket } from './s3-server.ts';

const partBytes = 8 * 1024 * 1024;
const small = randomBytes(1000);
const large = randomBytes(partBytes + 1000);

/** Opens a store in a folder below the rule's own empty place. */
type Open = (folder?: string) => Promise<Store>;

function write(store: Store, name: string, body: Buffer | AsyncIterable<Uint8Array>) {
  const chunks = Buffer.isBuffer(body) ? ReadableStream.from([body]) : body;
  const how = { bytes: 2 ** 30, about: { savedAt: 'now' }, stop: new AbortController().signal };
  return store.write(name, chunks, how);
}

async function assertHolds(store: Store, name: string, body: Buffer): Promise<void> {
  assert.ok(body.equals(await buffer(store.read(name))), `${name} has the right content`);
}

async function namesIn(store: Store): Promise<readonly string[]> {
  return (await store.list()).map(({ name }) => name).sort();
}

const contract: Readonly<Record<string, (open: Open) => Promise<void>>> = {
  async 'a store that was never written to is empty'(open) {
    const store = await open();
    assert.deepEqual(await store.list(), []);
    assert.equal(await store.readText('f'), undefined);
    await assert.rejects(buffer(store.read('f')), /no such file/);
    await store.remove('f');
    await store.removeUnfinished('f');
  },
  async 'a small file is created once, replaced and removed'(open) {
    const store = await open();
    assert.equal(await store.create('f', ''), true);
    assert.equal(await store.create('f', 'later'), false);
    assert.equal(await store.readText('f'), '');
    await store.replace('f', 'größer');
    await store.replace('g', 'new');
    assert.deepEqual([await store.readText('f'), await store.readText('g')], ['größer', 'new']);
    await store.remove('f');
    assert.deepEqual(await namesIn(store), ['g']);
    assert.equal(await store.create('f', 'again'), true);
  },
  async 'a file of any size returns as it was, and is never overwritten'(open) {
    const store = await open();
    // Google's SDK has this boundary between the parts of a request.
    const boundary = Buffer.from('a\r\n--===============storage_multipart_boundary==--\r\nb');
    for (const body of [Buffer.alloc(0), boundary, large.subarray(0, partBytes), large]) {
      const name = `${body.length}.jsonl.gz`;
      await write(store, name, body);
      await assert.rejects(write(store, name, small), FileExists);
      await store.removeUnfinished(name);
      await assertHolds(store, name, body);
      const listed = (await store.list()).find((file) => file.name === name);
      assert.equal(listed?.bytes, body.length);
      assert.ok(Math.abs(listed.modifiedMs - Date.now()) < 3600_000, 'its time is in milliseconds');
    }
  },
  async 'an unfinished write shows no file, and a failed one leaves none'(open) {
    const store = await open();
    async function* chunks(): AsyncGenerator<Uint8Array> {
      yield* [large, large]; // The second part is taken when the first has arrived.
      assert.deepEqual(await store.list(), []);
      assert.equal(await store.readText('f'), undefined);
      throw new Error('the source failed');
    }
    await assert.rejects(write(store, 'f', chunks()), /the source failed/);
    assert.deepEqual(await store.list(), []);
    await write(store, 'f', large);
    await assertHolds(store, 'f', large);
  },
  async 'a store sees only its own folder, whatever its name'(open) {
    const folders = ['a', 'a/b', 'ab', 'ü +%41&#?'];
    const stores = await Promise.all(folders.map(open));
    for (const [at, store] of stores.entries()) await store.create(`f ${at}+%`, `${at}`);
    for (const [at, store] of stores.entries()) {
      assert.deepEqual(await namesIn(store), [`f ${at}+%`]);
      assert.equal(await store.readText(`f ${at}+%`), `${at}`);
    }
    await stores[3]?.remove('f 3+%');
    assert.deepEqual(await stores[3]?.list(), []);
  },
};

type Faults = {
  readonly emulator: Emulator;
  /** Applies a script to the next request that matches. */
  readonly once: (matches: (asked: Asked) => boolean, script: Script) => void;
  readonly serve: (asked: Asked) => ReturnType<typeof forward>;
};

const underFaults: Readonly<Record<string, (store: Store, faults: Faults) => Promise<void>>> = {
  async 'a write whose answer is lost finds its own object'(store, { emulator, once, serve }) {
    for (const body of [small, large]) {
      once(emulator.isFinal, (asked) => serve(asked).then(() => 'no answer' as const));
      await write(store, `${body.length}`, body);
      await assertHolds(store, `${body.length}`, body);
    }
  },
  async 'a write loses to one that ends just before it'(store, { emulator, once, serve }) {
    const overtakenBy = (rival: () => Promise<unknown>): void =>
      once(emulator.isFinal, (asked) => rival().then(() => serve(asked)));
    for (const body of [small, large]) {
      const [name, other] = [`${body.length}`, Buffer.alloc(body.length)];
      overtakenBy(() => write(store, name, other));
      await assert.rejects(write(store, name, body), FileExists);
      await assertHolds(store, name, other);
    }
    overtakenBy(() => store.create('same', 'first'));
    assert.equal(await store.create('same', 'first'), false);
  },
  async "a request is sent again after a gateway's error"(store, { emulator, once }) {
    const failing = () => ({ status: 502, body: '<html><hr>Bad Gateway</html>' });
    once(({ body }) => body.length === partBytes, failing);
    await write(store, 'f', large);
    once(emulator.isDownload, failing);
    await assertHolds(store, 'f', large);
  },
  async 'a broken download goes on, but never in another version'(store, faults) {
    const { emulator, once, serve } = faults;
    await write(store, 'f', large);
    once(emulator.isDownload, async (asked) => ({ ...(await serve(asked)), breaksAt: 2 ** 20 }));
    await assertHolds(store, 'f', large);
    once(emulator.isDownload, async (asked) => {
      const answer = await serve(asked);
      await store.replace('f', 'x'.repeat(2 ** 21));
      return { ...answer, breaksAt: 2 ** 20 };
    });
    await assert.rejects(buffer(store.read('f')), /f: it was replaced while it was read/);
  },
  async 'a stopped write ends though its server is silent'(store, { once }) {
    const stopper = new AbortController();
    once(
      ({ body }) => body.length === partBytes,
      () => new Promise(() => stopper.abort()),
    );
    const how = { bytes: large.length, about: {}, stop: stopper.signal };
    await assert.rejects(store.write('f', ReadableStream.from([large]), how), /abort/i);
    assert.deepEqual(await store.list(), []);
  },
};

test('a folder', async (t) => {
  const world = new DbWorld(t);
  for (const [at, [rule, check]] of Object.entries(contract).entries()) {
    await t.test(rule, () =>
      check((folder = '') => storeOf(world.path(`${at}/${folder}`), {}, {})),
    );
  }
});

for (const emulator of [...emulators, azureWithSas]) {
  test(emulator.name, { skip: emulator.missing }, async (t) => {
    const { port, keys, wrongKeys } = await emulator.start(t, new DbWorld(t));
    const serve = (asked: Asked) => {
      const isPaged = emulator.smallPages !== undefined && asked.url.includes('delimiter=');
      return forward(
        port,
        isPaged ? { ...asked, url: `${asked.url}&${emulator.smallPages}` } : asked,
      );
    };
    using front = await ScriptedCloud.start(serve);
    const flags = emulator.flags(front.origin);
    const open = (path: string, given = keys) =>
      storeOf(`${emulator.scheme}://${path}`, flags, given);
    const once: Faults['once'] = (matches, script) => {
      assert.equal(front.script, serve, 'the previous fault has happened');
      front.script = (asked) => {
        if (!matches(asked)) return serve(asked);
        front.script = serve;
        return script(asked);
      };
    };
    for (const [at, [rule, check]] of Object.entries(contract).entries()) {
      await t.test(rule, () => check((folder = '') => open(`${bucket}/${at}/${folder}`)));
    }
    for (const [at, [rule, check]] of Object.entries(underFaults).entries()) {
      await t.test(rule, async () => {
        front.script = serve;
        front.asked.length = 0;
        await check(await open(`${bucket}/fault-${at}`), { emulator, once, serve });
        assert.equal(front.script, serve, 'the fault has happened');
      });
    }
    await t.test('a missing bucket, wrong keys and an unknown CA are errors', async () => {
      const missing = await open('missing');
      await assert.rejects(missing.list(), /:\/\/missing\/: .* answers 40[34]/);
      await assert.rejects(missing.create('f', 'a'), /:\/\/missing\/f: .* answers 40[34]/);
      if (wrongKeys) await assert.rejects((await open(bucket, wrongKeys)).readText('f'), /403/);
      const untrusting = Object.entries(flags).filter(([name]) => !name.endsWith('-cacert'));
      const place = `${emulator.scheme}://${bucket}`;
      const store = await storeOf(place, Object.fromEntries(untrusting), keys);
      await assert.rejects(store.list(), /certificate/);
    });
  });
}
