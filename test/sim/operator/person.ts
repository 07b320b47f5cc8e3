import type { RemedyStatus } from '../../../src/operator/api/cluster/remedies.ts';
import { conditionIn } from '../../../src/operator/api/conditions.ts';
import type { EtcdClusterStatus } from '../../../src/operator/api/etcd-cluster.ts';
import type { World } from './cluster-model.ts';
import { type Command, commands, corrections } from './commands.ts';
import { isChosenForReplica, replicaCommands } from './replica-remedies.ts';
import { volumeCommands } from './unused-volumes.ts';

/** What the manifest stops is no fault, and is ended without being asked for. */
const meant = ['Hibernated', 'Fenced'];

/** Taking a request back would reach any goal, so only withdrawals.test.ts does that. */
export const isWithdrawal = ({ action }: RemedyStatus) => action.startsWith('To withdraw it');

/** Of all warnings, a person follows those that say that backups fail, or that members are too old. */
function warningRemedies(status: EtcdClusterStatus | undefined): readonly RemedyStatus[] {
  return (status?.warningDetails ?? [])
    .filter(({ reason }) => reason === 'RootPasswordUnknown' || reason === 'UnsupportedMembers')
    .flatMap(({ reason: cause, message: problem, remedies = [] }) =>
      remedies.map((one) => ({ ...one, cause, problem, object: 'etcdcluster/main' })),
    );
}

/** Types the commands of `status.remedies`, and those that the users' statuses name. */
export class Person {
  /** The names of the commands that were typed. */
  readonly typed = new Set<string>();
  readonly #world: World;
  readonly #when: string;
  readonly #commands: readonly Command[];

  constructor(
    world: World,
    when: 'always' | 'when stalled' | 'to withdraw' = 'always',
    more: readonly Command[] = [],
  ) {
    this.#when = when;
    this.#world = world;
    this.#commands = [...more, ...replicaCommands, ...volumeCommands, ...commands];
  }

  /** Returns false if there is nothing to do. */
  follow(isResuming = false): boolean {
    const world = this.#world;
    const { status } = world.cluster;
    const isStalled = conditionIn(status, 'Stalled')?.status === 'True';
    const isAsked = this.#when === 'always' || isStalled;
    const remedies = [...(status?.remedies ?? []), ...warningRemedies(status)]
      .filter(({ cause }) => isAsked || meant.includes(cause))
      .filter(
        (one) => isChosenForReplica(one) ?? isWithdrawal(one) === (this.#when === 'to withdraw'),
      );
    const steps = remedies
      .flatMap((remedy) => this.#stepsOf(remedy))
      .filter(({ isLast }) => isResuming || !isLast);
    for (const { name, line, run } of steps) if (run() !== false) this.#note(name, line);
    return (isAsked && this.#createSecret()) || steps.length > 0;
  }

  #stepsOf(remedy: RemedyStatus) {
    const world = this.#world;
    const matching = (known: readonly Command[], text: string) =>
      known.flatMap((command) => {
        const [line, ...words] = command.pattern.exec(text) ?? [];
        return line === undefined
          ? []
          : { ...command, line, run: () => command.run(world, words, remedy) };
      });
    const isOfDamage = remedy.cause === 'StoreDamaged' || remedy.cause === 'DamageRepeats';
    const known = isOfDamage ? world.findings.commands : this.#commands;
    const typed = remedy.command.split(' && ').flatMap((line) => {
      const found = matching(known, line).slice(0, 1);
      if (found.length === 0) world.accuse(`advises a command that is not understood: ${line}`);
      return found;
    });
    return [...matching(corrections, `${remedy.cause}: ${remedy.problem}`), ...typed];
  }

  /** An EtcdUser has its command in its condition. */
  #createSecret(): boolean {
    const { cluster, api } = this.#world;
    const text = [
      conditionIn(cluster.status, 'AuthReady'),
      ...api.declared().users.flatMap(({ status }) => status?.conditions ?? []),
    ]
      .map((condition) => condition?.message)
      .join('\n');
    const [line = '', name] =
      /kubectl create secret generic -n db (\S+) --from-literal=password=PASSWORD/.exec(text) ?? [];
    if (name !== undefined && api.get('Secret', name) === undefined) {
      api.putPassword(name, 'typed');
      this.#note('create secret', line);
    }
    return name !== undefined;
  }

  #note(name: string, line: string): void {
    this.typed.add(name);
    this.#world.trace.push(`person: ${name}: ${line}`);
  }
}
