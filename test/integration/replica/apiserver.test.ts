import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { until } from '../../support/until.ts';
import { openFrontDoor } from './front-door.ts';
import {
  caughtUp,
  promote,
  replicaStatus,
  startFollower,
  startReplica,
  startSource,
} from './sites.ts';

const path = '/api/v1/namespaces/default/configmaps';
const skip = missingPeers('etcd');

test('a running kube-apiserver moves from Go etcd to its replica, and a watch misses nothing', {
  skip,
}, async (t) => {
  const source = await startSource(t, { kind: 'etcd' });
  const door = await openFrontDoor(t, source);
  const { caFile, client } = source.tls ?? assert.fail();
  await using api = await startLoneApiServer(
    [`--etcd-cafile=${caFile}`, `--etcd-certfile=${client.cert}`, `--etcd-keyfile=${client.key}`],
    `https://${door.endpoint}`,
  );
  using watch = await watchObjects(api);
  await using creator = createObjects(api);
  await creator.goOn();
  const replica = await startReplica(t, source);
  const sites = { source, replica };
  startFollower(t, sites);
  await caughtUp(sites);
  await creator.goOn();

  door.cut();
  await promote(sites);
  door.pointAt(replica);

  await creator.goOn();
  assert.deepEqual((await replicaStatus(sites)).latePuts, []);
  await source.cluster.member(0).kill('SIGKILL');
  await creator.goOn();
  await creator[Symbol.asyncDispose]();
  const { names } = creator;
  const expected = names.map((name) => `ADDED ${name}`);
  await until(
    'the watch has the last object',
    () => watch.events.includes(expected.at(-1) ?? '') || watch.hasEnded(),
  );
  assert.deepEqual(watch.events, expected);
  assert.equal(watch.hasEnded(), false);
  const stored = {
    key: Buffer.from('/registry/configmaps/default/'),
    rangeEnd: Buffer.from('/registry/configmaps/default0'),
  };
  assert.equal((await replica.client().range({ ...stored, countOnly: true })).count, names.length);
  t.diagnostic(`${names.length} objects`);
});

/** One request, which is never repeated. */
async function watchObjects(api: LoneApiServer) {
  const options = {
    ca: readFileSync(api.caFile),
    headers: { authorization: `Bearer ${api.token}` },
  };
  const request = get(`${api.url}${path}?watch=true`, options);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  assert.equal(response.statusCode, 200);
  const events: string[] = [];
  const lines = createInterface(response);
  lines.on('error', () => {}); // `hasEnded` tells it.
  lines.on('line', (line) => {
    const { type, object } = JSON.parse(line) as {
      type: string;
      object: { metadata: { name?: string } };
    };
    events.push(`${type} ${object.metadata.name ?? line}`);
  });
  return {
    events,
    hasEnded: () => response.closed,
    [Symbol.dispose]: () => void request.destroy(),
  };
}

/** Creates one object after the other, and repeats a request that fails as a controller would. */
function createObjects(api: LoneApiServer) {
  const names: string[] = [];
  const stop = new AbortController();
  const create = (name: string) => {
    let isRepeated = false;
    return until(`${name} is created`, async () => {
      const wasRepeated = isRepeated;
      isRepeated = true;
      const { code, text } = await api.send('POST', path, { metadata: { name } });
      // The cut may have taken only the answer of an earlier request.
      if (code === 201 || (code === 409 && wasRepeated)) return name;
      throw new Error(text);
    });
  };
  const running = (async () => {
    while (!stop.signal.aborted) {
      names.push(await create(`object-${names.length}`));
      await sleep(20);
    }
  })();
  running.catch(() => {}); // Disposing reports the failure.
  const goOn = async (): Promise<void> => {
    const wanted = names.length + 30;
    await until(`${wanted} objects`, () => names.length >= wanted);
  };
  const end = async (): Promise<void> => {
    stop.abort();
    await running;
  };
  return { names, goOn, [Symbol.asyncDispose]: end };
}
