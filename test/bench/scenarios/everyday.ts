/** What applications do, through etcd's Go client. Sizes and counts are drawn from a seed. */
import { setTimeout } from 'node:timers/promises';
import { seededRandom } from '../../../src/base/random.ts';
import { type Order, runGoClient, type Span, writingLoads } from '../load/go-client.ts';
import {
  atLeast,
  type Figures,
  fresh,
  type Goal,
  keysAt,
  type Scale,
  type Scenario,
  type ServerSpec,
} from '../scenario.ts';
import type { Target } from '../target.ts';

type Load = Pick<Order, 'load' | 'workers'> & Partial<Order>;

const objectCounts: Span = [40_000, 60_000];
const objectBytes: Span = [1_000, 4_000];
/** A fill ends with its last object. */
const fill = { load: 'fill', workers: 4, batch: [20, 40], seconds: 60 } as const;
/** Both servers have written their store by then. */
const settleMs = 1_200;

function draw(seed: number, [least, greatest]: Span): number {
  return least + seededRandom(seed).below(greatest - least + 1);
}

/** Runs one load at the leader, and checks that each write has made one revision. */
async function send(target: Target, scale: Scale, load: Load): Promise<Figures> {
  const endpoint = await target.leader();
  const revision = await target.revision();
  const cpuBefore = target.cpuSeconds();
  const { units, steps, seconds, cpuSeconds, p99Ms } = await runGoClient({
    endpoint,
    prefix: '/registry/pods/',
    bytes: objectBytes,
    seconds: scale.seconds,
    objects: keysAt(scale, draw(scale.seed, objectCounts)),
    seed: scale.seed + scale.pair,
    ...load,
  });
  const cpuMicros = ((target.cpuSeconds() - cpuBefore) * 1e6) / units;
  const advanced = (await target.revision()) - revision;
  if (writingLoads.some((one) => one === load.load) && advanced !== steps) {
    throw new Error(`${steps} writes made ${advanced} revisions`);
  }
  const clientMicros = (cpuSeconds * 1e6) / units;
  return { perSecond: units / seconds, p99Ms, cpuMicros, clientMicros, ...target.memory() };
}

const one: ServerSpec = { members: 1, fill: (target, scale) => send(target, scale, fill) };
const few = { objects: 1_000 };
const three: ServerSpec = {
  members: 3,
  fill: (target, scale) => send(target, scale, { ...fill, ...few }),
};

function row(name: string, title: string, load: Load, goals: Goal[] = [], server = one): Scenario {
  const run = async (target: Target, scale: Scale): Promise<Figures> => {
    if (scale.pair === 0) await send(target, { ...scale, pair: -1 }, load);
    return await send(target, scale, load);
  };
  return { name, title, table: 'everyday', server, goals, run };
}

const list: Load = { load: 'list', workers: 1, batch: [8_000, 12_000] };
const stream: Load = { load: 'stream', workers: 1, batch: [400, 600] };

const deletion: Scenario = {
  name: 'delete-prefix',
  title: 'Delete a prefix of about 50,000: keys',
  table: 'everyday',
  server: one,
  goals: [atLeast(1.3)],
  run: async (target, scale) => {
    const objects = keysAt(scale, draw(scale.seed + scale.pair, objectCounts));
    const keys = { prefix: `/registry/events-${scale.pair}/`, objects };
    await send(target, scale, { ...fill, ...keys });
    await setTimeout(settleMs);
    return await send(target, scale, { load: 'delete', workers: 1, seconds: 0, ...keys });
  },
};

/** All values of a pair have one size, because a mix would hide the sizes that fit pages badly. */
function storeSize(name: string, title: string, sizes: Span): Scenario {
  return {
    name: `size-${name}`,
    title: `Store with values of ${title}`,
    table: 'rest',
    server: fresh,
    goals: [{ figure: 'databaseMib', max: 1.1 }],
    run: async (target, scale) => {
      const size = draw(scale.seed + scale.pair, sizes);
      const objects = Math.floor(keysAt(scale, 25_000_000) / Math.max(size, 500));
      await send(target, scale, { ...fill, objects, bytes: [size, size] });
      await setTimeout(settleMs);
      return { databaseMib: (await target.client.status()).dbSize / 2 ** 20 };
    },
  };
}

export const everydayScenarios: readonly Scenario[] = [
  row('list', 'List in pages of about 10,000: keys', list, [atLeast(1.5)]),
  row('list-beside-writes', 'The same beside 500 puts a second', { ...list, putsPerSecond: 500 }, [
    atLeast(1.5),
  ]),
  row('list-stream', 'List all in one RangeStream: keys', { ...stream, batch: [0, 0] }, [
    atLeast(1.5),
  ]),
  row('list-stream-pages', 'RangeStream in pages of about 500: keys', stream, [atLeast(1.5)]),
  row(
    'list-prefixes',
    '8 clients list prefixes of about 250: keys',
    { load: 'namespace', workers: 8 },
    [atLeast(1.5), { figure: 'p99Ms', max: 1 }],
  ),
  row('get-objects', '32 clients get', { load: 'get', workers: 32 }),
  row('json-get', 'JSON gateway: 32 clients get', { load: 'json-get', workers: 32 }, [
    atLeast(1.5),
  ]),
  row(
    'json-put',
    'JSON gateway: 32 clients put 100 to 400 B',
    { load: 'json-put', workers: 32, bytes: [100, 400] },
    [atLeast(1.5)],
  ),
  row(
    'txn-batches',
    'Transactions of about 100 small puts: keys',
    {
      load: 'batch',
      workers: 4,
      prefix: '/batch/',
      objects: 400_000,
      batch: [72, 128],
      bytes: [50, 150],
    },
    [atLeast(2)],
  ),
  deletion,
  row(
    'put-large',
    '8 clients put 50 to 150 kB',
    { load: 'put', workers: 8, objects: 500, bytes: [50_000, 150_000] },
    [atLeast(1.3)],
  ),
  row(
    'three-put-32',
    'Three members: 32 clients put',
    { load: 'put', workers: 32 },
    [atLeast(2)],
    three,
  ),
  row(
    'three-put-1x1',
    'Three members: one client puts',
    { load: 'put', workers: 1 },
    [atLeast(1.1)],
    three,
  ),
  row(
    'three-get-1x1',
    'Three members: one client gets',
    { load: 'get', workers: 1, ...few },
    [atLeast(1.5)],
    three,
  ),
  storeSize('small', '200 to 400 B', [200, 400]),
  storeSize('medium', '4.1 to 5 kB', [4_100, 5_000]),
  storeSize('large', '8.2 to 10 kB', [8_200, 10_000]),
];
