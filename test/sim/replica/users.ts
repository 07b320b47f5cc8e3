/** The source's administrator, and what the replica must make of the changes. No name is used twice. */
import { utf8Text } from '../../../src/base/bytes.ts';
import type { AuthStore } from '../../../src/etcd/state/auth/auth-store.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { Client, type Method } from '../client.ts';
import { type Pair, within } from './pair.ts';

const { Auth } = methods;
const lookMs = 50;
/** A member may have to restart, and to load a snapshot. */
const agreeWithinMs = 60_000;

/** Each user, and `NAME/root` if it has that role. */
function rightsIn(auth: AuthStore): readonly string[] {
  return auth.records().users.flatMap(({ name, roles }) => {
    return [utf8Text(name), ...roles.map((role) => `${utf8Text(name)}/${role}`)];
  });
}

export class Administrator {
  readonly #pair: Pair;
  /** What the source has acknowledged. A right whose last call got no answer is in neither. */
  readonly #given = new Set<string>();
  readonly #taken = new Set<string>();
  /** The rights that the replica has had, and has lost, up to this auth revision. */
  readonly #seen = { revision: 0, present: new Set<string>(), lost: new Set<string>() };

  constructor(pair: Pair) {
    this.#pair = pair;
    const look = (): void => {
      this.#look();
      pair.world.at(pair.world.nowMs + lookMs, look);
    };
    look();
  }

  /** Resolves when the last call has ended. */
  async run(load: { readonly isRunning: boolean }): Promise<void> {
    const { world } = this.#pair;
    for (let count = 0; load.isRunning; count += 1) {
      const right = world.pick([...this.#given]) as string | undefined;
      const [name = '', role] = right?.split('/') ?? [];
      if (right === undefined || world.chance(0.4)) await this.#add(`u${count}`);
      else {
        for (const one of [right, `${right}/root`]) this.#given.delete(one);
        const isTaken = await (role
          ? this.#call(Auth.UserRevokeRole, { name, role })
          : this.#call(Auth.UserDelete, { name }));
        if (isTaken) this.#taken.add(right);
      }
      await world.sleep(world.between(0, 1_500));
    }
  }

  /** All members end with the same users. After a planned promotion those are the source's. */
  async check(isPlanned: boolean): Promise<void> {
    const { world, replica } = this.#pair;
    await within(world, agreeWithinMs, () => {
      const all = replica.nodes.map(({ life }) => {
        const auth = life?.state?.current.auth;
        return auth && `${auth.revision}: ${rightsIn(auth).toSorted().join()}`;
      });
      return all[0] && new Set(all).size === 1 ? undefined : `the users are ${all.join(' and ')}`;
    });
    this.#look();
    if (!isPlanned) return;
    for (const right of this.#given)
      if (!this.#seen.present.has(right)) world.violate(`the promotion lost ${right}`);
    for (const right of this.#taken)
      if (this.#seen.present.has(right)) world.violate(`the promotion kept ${right}`);
  }

  async #add(name: string): Promise<void> {
    if (!(await this.#call(Auth.UserAdd, { name, options: { noPassword: true } }))) return;
    this.#given.add(name);
    if (await this.#call(Auth.UserGrantRole, { user: name, role: 'root' }))
      this.#given.add(`${name}/root`);
  }

  async #call<Q, R>(method: Method<Q, R>, request: Q): Promise<boolean> {
    const { world, source } = this.#pair;
    const answer = await new Client(source).call(world.pick(source.nodes), method, request);
    return !(answer instanceof Error);
  }

  #look(): void {
    const { world, replica } = this.#pair;
    const seen = this.#seen;
    for (const { life, name } of replica.nodes) {
      const auth = life?.state?.current.auth;
      if (auth === undefined || auth.revision <= seen.revision) continue;
      const present = new Set(rightsIn(auth));
      for (const right of present)
        if (seen.lost.has(right)) world.violate(`${right} is back on ${name}`);
      for (const right of seen.present) {
        if (present.has(right)) continue;
        seen.lost.add(right);
        world.count('right withdrawn on the replica');
      }
      Object.assign(seen, { revision: auth.revision, present });
    }
  }
}
