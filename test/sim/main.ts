/** `npm run sim`: see docs/internals/testing.md. */
import { createHash, randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { messageWithCauses } from '../../src/base/text/error-text.ts';
import { canaries, removeRepair } from './canaries.ts';
import type { World } from './event-queue.ts';

const usage = `npm run sim -- SEED         repeats one run and tells its story
npm run sim -- [--from SEED] [--seeds COUNT] [--minutes COUNT] [--without REPAIR]
                            runs seeds until one breaks a promise; 100 fresh ones by default
--failover                  only the runs that show --fast-failover, otherwise every tenth
--damage                    only runs in which disks damage the stores, otherwise every fifth
--ride                      only the runs in which applications ride out one event
--backups                   the same for the model of backups, streams and restores
--replica                   the same for a replica, its follower and its promotion
REPAIR is one of: ${Object.keys(canaries).join(', ')}
`;

const text = { type: 'string' } as const;
const options = {
  from: text,
  seeds: text,
  minutes: text,
  without: text,
  backups: { type: 'boolean' },
  damage: { type: 'boolean' },
  failover: { type: 'boolean' },
  replica: { type: 'boolean' },
  ride: { type: 'boolean' },
  help: { type: 'boolean' },
} as const;

function storyOf({ story }: World): string {
  const plain = (_name: string, value: unknown): unknown => {
    if (value instanceof Error) return messageWithCauses(value);
    return typeof value === 'bigint' ? value.toString(16) : value;
  };
  const lines = story.map(([atMs, who, what, fields]) => {
    const line = `${(atMs / 1_000).toFixed(3).padStart(7)} ${who.padEnd(6)} ${what}`;
    return fields === undefined ? line : `${line} ${JSON.stringify(fields, plain)}`;
  });
  return `${lines.join('\n')}\n`;
}

function parse() {
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { without, backups, damage, failover, replica, ride, help, ...numbers } = values;
  const wrong = [...positionals, ...Object.values(numbers)].find((one) => !/^\d{1,9}$/.test(one));
  if (wrong !== undefined) throw new Error(`${wrong} is not a whole number`);
  if (Number(numbers.seeds ?? 1) * Number(numbers.minutes ?? 1) === 0)
    throw new Error('nothing would run');
  if (positionals.length > 1) throw new Error('one seed has one story');
  if (without !== undefined) removeRepair(without);
  const kinds = { backups, replica, ride, failover, damage };
  const kind = Object.entries(kinds).find(([, isOn]) => isOn)?.[0];
  return { ...numbers, seed: positionals[0], without, kind, help };
}

async function load(kind: ReturnType<typeof parse>['kind']) {
  if (kind === 'backups') return import('./backup/run.ts');
  if (kind === 'replica') return import('./replica/run.ts');
  if (kind === 'ride') return import('./ride.ts');
  if (kind === 'failover') return import('./failover.ts');
  const run = await import('./run.ts');
  return kind === 'damage' ? { simulate: (seed: number) => run.simulateFaults(seed, true) } : run;
}

async function main({ seed, from, seeds, minutes, without, kind }: ReturnType<typeof parse>) {
  // The server is loaded only now, so that a repair can be taken out first.
  const { simulate } = await load(kind);
  if (seed !== undefined) {
    const world = await simulate(Number(seed));
    process.stdout.write(storyOf(world));
    if (world.violation === undefined) process.stdout.write('every promise was kept\n');
    return world.violation === undefined ? 0 : 1;
  }
  const first = Number(from ?? randomInt(10 ** 9 - 10 ** 7));
  const count = Number(seeds ?? (minutes === undefined ? 100 : Number.POSITIVE_INFINITY));
  const reached = new Map<string, number>();
  const startMs = performance.now();
  const tookMinutes = (): number => (performance.now() - startMs) / 60_000;
  let [done, last] = [0, ''];
  process.stdout.write(`seeds from ${first}\n`);
  for (; done < count && tookMinutes() < Number(minutes ?? Number.POSITIVE_INFINITY); done += 1) {
    const world = await simulate(first + done);
    if (world.violation !== undefined) {
      const flags = `${kind ? ` --${kind}` : ''}${without ? ` --without ${without}` : ''}`;
      const repeat = `npm run sim -- ${first + done}${flags}`;
      const seconds = (60 * tookMinutes()).toFixed(1);
      process.stdout.write(`${world.violation}\nseed ${done + 1}, after ${seconds} s: ${repeat}\n`);
      return 1;
    }
    for (const [what, times] of world.reached) reached.set(what, (reached.get(what) ?? 0) + times);
    if (done === count - 1) last = createHash('sha256').update(storyOf(world)).digest('hex');
    if (done % 1_000 === 999) process.stdout.write(`${done + 1} seeds\n`);
  }
  for (const what of [...reached.keys()].sort()) {
    process.stdout.write(`${reached.get(what)}\t${what}\n`);
  }
  if (last !== '') process.stdout.write(`the last story's SHA-256: ${last}\n`);
  const rate = Math.round(done / tookMinutes());
  process.stdout.write(`${done} seeds kept every promise, ${rate} a minute\n`);
  return 0;
}

let request: ReturnType<typeof parse> | undefined;
try {
  request = parse();
} catch (error) {
  process.stderr.write(`${messageWithCauses(error)}\n${usage}`);
}
if (request?.help === true) process.stdout.write(usage);
else process.exitCode = request === undefined ? 2 : await main(request);
