/** What can happen between a follower and its two clusters. Each fault ends by itself. */
import { renameSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../../src/base/random.ts';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { Site, Sites } from '../../integration/replica/sites.ts';
import type { LinkFault } from '../../support/network/distant-link.ts';
import type { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';

type Side = keyof Sites;

export type Stage = Sites & {
  readonly follower: RunningCommand;
  /** The follower's user on each side, and the file from which it reads the password. */
  readonly logins: Readonly<Record<Side, { readonly user: string; readonly file: string }>>;
};

export type Fault = {
  readonly name: string;
  /** Two faults of one part never run at once. */
  readonly part: Side | 'link';
  /** Resolves when the fault is over, with whether it has held the follower up. */
  run(stage: Stage, forMs: number, random: Random): Promise<boolean>;
};

export const tokenTtlSeconds = 10;
/** Without a fault, the replica lacks only what the load writes in a round trip. */
const heldUpRevisions = 50;

const linkFaults: readonly LinkFault[] = ['cut', 'silent', 'forgetful', 'unanswering'];

export const faults: readonly Fault[] = [
  ...linkFaults.map(
    (fault): Fault => ({
      name: `${fault} link`,
      part: 'link',
      run: async (stage, forMs) => {
        stage.source.link.fault = fault;
        return await fallsBehind(stage, forMs).finally(() => (stage.source.link.fault = undefined));
      },
    }),
  ),
  {
    name: 'slow link',
    part: 'link',
    run: async (stage, forMs, random) => {
      const { link } = stage.source;
      const { shape } = link;
      link.shape = {
        roundTripMs: 200 + random.below(800),
        bitsPerSecond: 32_000 << random.below(3),
      };
      return await fallsBehind(stage, forMs).finally(() => (link.shape = shape));
    },
  },
  ...(['source', 'replica'] as const).flatMap((side): Fault[] => [
    {
      name: `new password on the ${side}`,
      part: side,
      run: (stage, forMs, random) => changePassword(stage, side, forMs, random),
    },
    {
      name: `expired token on the ${side}`,
      part: side,
      run: (stage) => outlastToken(stage[side]),
    },
    {
      name: `lost quorum of the ${side}`,
      part: side,
      run: (stage, forMs, random) => loseQuorum(stage[side], forMs, random),
    },
  ]),
];

/** The highest revision of the members that answer. */
export async function revisionOf(site: Site): Promise<number> {
  const asked = site.cluster.members.map((member) =>
    Promise.race([site.revision(member).catch(() => 0), sleep(1_000, 0)]),
  );
  return Math.max(...(await Promise.all(asked)));
}

async function fallsBehind({ source, replica }: Stage, forMs: number): Promise<boolean> {
  await sleep(forMs);
  const wanted = (await revisionOf(source)) - heldUpRevisions;
  const revision = await revisionOf(replica);
  return revision > 0 && revision < wanted;
}

export async function setPassword(site: Site, name: string, password: string): Promise<void> {
  await until(`a new password of ${name}`, () =>
    site.client().ask(methods.Auth.UserChangePassword, { name, password }),
  );
}

/** The file gets the password late, as a mounted Secret does. */
async function changePassword(stage: Stage, side: Side, forMs: number, random: Random) {
  const { user, file } = stage.logins[side];
  const password = `secret-${random.below(2 ** 30)}`;
  const before = stage.follower.output.length;
  await setPassword(stage[side], user, password);
  await sleep(forMs);
  writeFileSync(`${file}.new`, password);
  renameSync(`${file}.new`, file);
  return stage.follower.output.includes('authentication failed', before);
}

/** Only the follower logs in, so a further login shows that its token has ended. */
async function outlastToken(site: Site): Promise<boolean> {
  const logins = async (): Promise<number> => {
    const all = await Promise.all(site.cluster.members.map((member) => site.calls(member)));
    return all.reduce((sum, calls) => sum + (calls.get('Authenticate') ?? 0), 0);
  };
  const before = await logins();
  await sleep(1_000 * (tokenTtlSeconds + 2));
  return (await logins()) > before;
}

/** Two members or all three are killed, or frozen. */
async function loseQuorum(site: Site, forMs: number, random: Random): Promise<boolean> {
  const { cluster } = site;
  const spared = random.below(cluster.members.length + 1);
  const isFrozen = random.below(2) === 0;
  const hit = cluster.members.filter((_, at) => at !== spared);
  await Promise.all(hit.map((member) => member.kill(isFrozen ? 'SIGSTOP' : 'SIGKILL')));
  await sleep(forMs);
  await Promise.all(hit.map((one) => (isFrozen ? one.kill('SIGCONT') : cluster.restart(one))));
  return true;
}
