/** Lasting faults during a takeover, and the commands with which a person answers `Stalled`. */

import { readEtcdBackup } from '../../../src/operator/api/backup/etcd-backup.ts';
import { conditionIn, isoSeconds } from '../../../src/operator/api/conditions.ts';
import type { Command } from './commands.ts';
import { type Listed, quorum } from './objects.ts';
import { Person } from './person.ts';
import type { OldWorld } from './takeover-model.ts';

/** Returns false if it cannot happen now. */
type Loss = (world: OldWorld) => boolean;

const side = ({ members }: OldWorld, prefix: string) =>
  members
    .filter(({ name }) => name.startsWith(prefix))
    .sort((a, b) => a.name.localeCompare(b.name));

export const victims = {
  'the first old member': (world) => side(world, 'old-')[0],
  'the last old member': (world) => side(world, 'old-').at(-1),
  'a new member': (world) => side(world, 'main-').at(-1),
} satisfies Record<string, (world: OldWorld) => Listed | undefined>;

const blows = {
  'loses its claim': (world, name) => world.loseVolume(name),
  'has an emptied disk': (world, name) => world.emptyVolume(name),
  'loses its node': (world, name) => {
    const node = world.nodeOf(name);
    if (node !== undefined) world.nodes.powerOff(node, Infinity);
  },
} satisfies Record<string, (world: OldWorld, name: string) => void>;

function loseQuorum(world: OldWorld, ...prefixes: readonly string[]): boolean {
  const all = prefixes.flatMap((one) => side(world, one)).filter(({ isLearner }) => !isLearner);
  for (const { name } of all.slice(0, all.length - quorum(all.length) + 1)) world.loseVolume(name);
  return true;
}

export const losses: Readonly<Record<string, Loss>> = {
  ...Object.fromEntries(
    Object.entries(victims).flatMap(([who, find]) =>
      Object.entries(blows).map(([what, blow]): [string, Loss] => [
        `${who} ${what}`,
        (world) => {
          const victim = find(world);
          if (victim !== undefined) blow(world, victim.name);
          return victim !== undefined;
        },
      ]),
    ),
  ),
  'the quorum is lost, old members first': (world) => loseQuorum(world, 'old-', 'main-'),
  'the quorum is lost, new members first': (world) => loseQuorum(world, 'main-', 'old-'),
};

/** Types the remedies of a Stalled cluster. A backup is the last resort. */
export class TakeoverPerson {
  readonly #world: OldWorld;
  readonly #person: Person;
  #helplessPasses = 0;

  constructor(world: OldWorld) {
    this.#world = world;
    this.#person = new Person(world, 'when stalled', [...oldCommands(world), ...this.#rescue()]);
  }

  follow(): void {
    const { cluster, hasQuorum } = this.#world;
    const isStalled = conditionIn(cluster.status, 'Stalled')?.status === 'True';
    this.#helplessPasses = isStalled && !hasQuorum ? this.#helplessPasses + 1 : 0;
    if (isStalled) this.#person.follow(true);
  }

  #rescue(): readonly Command[] {
    const world = this.#world;
    const step = (name: string, pattern: RegExp, run: Command['run']): Command => ({
      name,
      pattern,
      run: (...given) => this.#helplessPasses >= 12 && run(...given),
    });
    const restore = () => {
      if (side(world, 'main-').some(({ id }) => world.isCaughtUp(id)))
        world.accuse('offers no recovery from a new member that has all data');
      const replaces = world.cluster.status?.clusterID;
      const restore = { replaces, name: 'good', destination };
      world.set('restore', restore);
      world.old.patch('EtcdCluster', 'main', { spec: { restore } });
    };
    return [
      step('save a survivor', /^kubectl etcd backup -n db main --name (\S+)/, (_, [name = '']) =>
        saveSurvivor(world, name),
      ),
      step(
        'copy a survivor',
        /^kubectl exec -n db (old-\d)(?:-return)? .* cat \S+\/snap\/db > /,
        (_, [pod]) => {
          if (!world.members.some(({ id, name }) => name === pod && world.runs(id)))
            world.accuse(`advises a copy from ${pod}, which does not run`);
        },
      ),
      step(
        'restore',
        /^kubectl etcd restore -n db main --backup (\S+) --wait=false$/,
        (_, [name]) => {
          if (!world.backups.some(({ metadata }) => metadata.name === name))
            world.accuse(`advises a restore of ${name}, which does not exist`);
          restore();
        },
      ),
      step(
        'restore',
        /^kubectl edit etcdcluster -n db main$/,
        (_, __, { cause }) => cause === 'NeedsRestore' && restore(),
      ),
      step('close the way back', /^kubectl delete -n db statefulset old --ignore-not-found/, () => {
        if (world.cluster.spec.restore === undefined)
          world.accuse('advises to delete the old members before there is a backup to restore');
        world.old.delete('StatefulSet', 'old');
      }),
      step('finish', /^kubectl patch .*"finish":true/, () =>
        world.set('bootstrap.adopt.finish', true),
      ),
    ];
  }
}

const destination = { pvc: { claimName: 'backups' } };

function saveSurvivor(world: OldWorld, name: string): void {
  const running = world.members.filter(({ id }) => world.runs(id));
  if (running.length === 0) world.accuse('advises a backup, and no member runs');
  if (world.backups.some(({ metadata }) => metadata.name === name)) return;
  const status = {
    phase: 'Completed',
    clusterID: world.clusterId.toString(16),
    revision: Math.max(...running.map(({ id }) => world.volumeOf(id)?.index ?? 0)),
    savedTime: isoSeconds(world.clock.wallMs()),
  };
  const stored = { metadata: { name }, spec: { clusterRef: 'main', destination }, status };
  world.backups.push(readEtcdBackup(stored));
}

function oldCommands(world: OldWorld): readonly Command[] {
  return [
    {
      name: 'a new volume',
      pattern: /^kubectl delete pvc -n db data-(old-\d)$/,
      run: (_, [name = '']) => world.loseVolume(name),
    },
    {
      name: 'scale',
      pattern: /^kubectl scale -n db statefulset old --replicas=(\d)$/,
      run: (_, [replicas]) =>
        world.old.patch('StatefulSet', 'old', { spec: { replicas: Number(replicas) } }),
    },
  ];
}
