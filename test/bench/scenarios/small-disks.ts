/** Puts with TLS on volumes as small as those that clouds give to a claim of a few gigabytes. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { VolumeSpeed } from '../../support/storage/small-volume.ts';
import { loadKeys } from '../keyspace.ts';
import type { Latencies } from '../load/latencies.ts';
import { type Objects, TlsPuts } from '../load/tls-puts.ts';
import { atLeast, type Figures, type Scale, type Scenario, type ServerSpec } from '../scenario.ts';
import type { Target } from '../target.ts';

const speeds: readonly VolumeSpeed[] = [
  { writes: 120, megabytes: 25 },
  { writes: 500, megabytes: 60 },
  { writes: 3_000, megabytes: 125 },
];
export const ordinary: Objects = { count: 20_000, bytes: [1_000, 4_000] };
const large: Objects = { count: 500, bytes: [50_000, 150_000] };

type Load = Pick<Scenario, 'name' | 'title' | 'goals'> & {
  readonly objects: Objects;
  /** It lasts as long as this many loads of other tables. */
  readonly length: number;
  readonly send: (puts: TlsPuts, isOver: () => boolean) => Promise<Latencies>;
};

const loads: readonly Load[] = [
  {
    name: 'steady',
    title: '40 puts a second',
    goals: [{ figure: 'p99Ms', max: 0.4 }],
    objects: ordinary,
    length: 150,
    send: (puts, isOver) => puts.atRate(40, isOver),
  },
  {
    name: 'alone',
    title: 'one client',
    goals: [atLeast(3)],
    objects: ordinary,
    length: 6,
    send: (puts, isOver) => puts.inTurn(1, isOver),
  },
  {
    name: 'crowd',
    title: '32 clients',
    goals: [atLeast(3), { figure: 'p99Ms', max: 0.5 }],
    objects: ordinary,
    length: 6,
    send: (puts, isOver) => puts.inTurn(32, isOver),
  },
  {
    name: 'large',
    title: '8 clients, 50 to 150 kB',
    goals: [atLeast(1), { figure: 'p99Ms', max: 0.8 }],
    objects: large,
    length: 6,
    send: (puts, isOver) => puts.inTurn(8, isOver),
  },
];

/** The store is filled at full speed. The limit begins once both servers have written it. */
export function onSmallDisks(members: 1 | 3, speed: VolumeSpeed): ServerSpec {
  const fill = async (target: Target): Promise<void> => {
    await loadKeys(target, ordinary.count, { bytes: 2_500 });
    await sleep(6_000);
    for (const volume of target.volumes) volume.limit(speed);
  };
  return { members, isMutual: true, hasVolumes: true, fill };
}

async function measure(target: Target, scale: Scale, load: Load): Promise<Figures> {
  const puts = new TlsPuts(target, await target.leader(), load.objects, scale.seed + scale.pair);
  const [before, revision] = [target.writtenToDisk(), await target.revision()];
  const startMs = performance.now();
  const isOver = () => performance.now() - startMs > load.length * scale.seconds * 1_000;
  const stops = target.volumes.map((volume) => volume.writeBackAsLinuxDoes());
  const latencies = await load.send(puts, isOver).finally(() => stops.map((stop) => stop()));
  const seconds = (performance.now() - startMs) / 1_000;
  const after = target.writtenToDisk();
  const advanced = (await target.revision()) - revision;
  if (advanced !== latencies.count)
    throw new Error(`${latencies.count} puts made ${advanced} revisions`);
  return {
    perSecond: latencies.count / seconds,
    p99Ms: latencies.percentile(0.99),
    p999Ms: latencies.percentile(0.999),
    longestMs: latencies.percentile(1),
    diskWrites: (after.writes - before.writes) / latencies.count,
    diskKb: (after.bytes - before.bytes) / 1_000 / latencies.count,
  };
}

export const smallDiskScenarios: readonly Scenario[] = ([1, 3] as const).flatMap((members) =>
  speeds.flatMap((speed) => {
    const server = onSmallDisks(members, speed);
    const who = members === 1 ? 'One member' : 'Three members';
    return loads.map(
      (load): Scenario => ({
        ...load,
        name: `disk-${members === 1 ? 'one' : 'three'}-${speed.writes}-${load.name}`,
        title: `${who}, ${speed.writes.toLocaleString('en')} writes: ${load.title}`,
        table: 'disks',
        server,
        needsVolumes: true,
        // Each member has its own volume, and waits for it most of the time.
        isSimultaneous: load.name === 'steady' || speed.writes === 120,
        ...(load.name === 'steady' && { onePairOf: load.length }),
        run: (target, scale) => measure(target, scale, load),
      }),
    );
  }),
);
