/** A takeover there and back meets every request and fault at each of its phases. */

import { seededRandom } from '../../../src/base/random.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { Operator } from './operator.ts';
import { events, nameOfPair, type Pair, unborn } from './pairs.ts';
import { upgradeEvent } from './released-status.ts';
import { losses, victims } from './takeover-faults.ts';
import { OldWorld } from './takeover-model.ts';
import { Story } from './takeover-run.ts';

export const takeoverStories = {
  takeover: { kind: 'official', replicas: 3 },
  'takeover with scripts': { kind: 'preStop', replicas: 3 },
  'takeover of one': { kind: 'hookJob', replicas: 1 },
} as const;

/** `losses` has these for old and new members. */
const lasting = ['a volume is lost', 'a node dies', 'the quorum is lost'];
const onOld = ' (old)';
const ordinary = [
  ...Object.keys(events).filter((name) => !lasting.includes(name)),
  ...[
    'replace',
    'a member is unseen',
    'a member is isolated',
    'a member lags',
    'a pod ends',
    'a store differs',
  ].map((name) => name + onOld),
];

export async function takeoverPairsOf(story: string): Promise<readonly Pair[]> {
  const { points } = await runTakeoverPair({ story });
  // The other stories differ only in what a lost member does to them.
  const all = [...Object.keys(losses), ...(story === 'takeover' ? ordinary : [upgradeEvent])];
  return points.flatMap((point) => all.map((event) => ({ story, point, event })));
}

export async function runTakeoverPair(pair: Pair) {
  const options = takeoverStories[pair.story as keyof typeof takeoverStories];
  const world = new OldWorld({ ...options, namespace: 'db', image: 'old' }, seededRandom(1));
  const story = new Story(world, { size: options.replicas, ending: 'giveBack', turn: 'Held' });
  const points = new Set<string>();
  const statuses: EtcdClusterStatus[] = [];
  let hasMet = false;
  await story.run(`pair ${nameOfPair(pair)}`, {}, (operator) => {
    if (world.cluster.status) statuses.push(world.cluster.status);
    const { takeover, operation } = world.cluster.status ?? {};
    if (operation?.kind !== 'Takeover' && takeover?.phase !== 'Held') return;
    // The first new voter changes which ways out there are.
    const isMixed = new Set(world.voters().map(({ name }) => name.slice(0, 3))).size > 1;
    const point = `${takeover?.phase} ${operation?.phase ?? 'at rest'}${isMixed ? ' mixed' : ''}`;
    if (point === pair.point && !points.has(point))
      hasMet = happen(pair.event ?? '', story, world, operator);
    points.add(point);
  });
  return { points: [...points], hasMet, statuses, happened: [...story.happened], world };
}

/** Returns false if it cannot happen now. */
function happen(event: string, story: Story, world: OldWorld, operator: Operator): boolean {
  if (event in losses) return story.lose(event, operator);
  const victim = event.endsWith(onOld)
    ? victims['the first old member'](world)
    : (victims['a new member'](world) ?? unborn);
  if (!victim || events[event.replace(onOld, '')]?.(world, victim, operator) === false)
    return false;
  // An upgrade must need no person.
  if (event !== upgradeEvent) story.meet(event);
  return true;
}
