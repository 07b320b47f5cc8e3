import type { Clock } from '../../base/clock.ts';
import { formatId } from '../../proto/ids.ts';
import type { Config } from '../config/config.ts';
import type { Boot } from '../consensus/boot-state.ts';
import { fetchMembers } from '../consensus/peer/peer-client.ts';
import type { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import type { Member } from '../state/membership/member.ts';

type StartedMember = {
  readonly name: string;
  readonly advertisePeerUrls: readonly string[];
  readonly dataDir: string;
  /** The id stored in the WAL. */
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The member list stored in the data directory. */
  readonly members: readonly Member[];
};

/**
 * How long to wait for an answer at the member's own peer URL. A closed port refuses at once, but a
 * proxy in front of the port may stay silent. A joining member waits less, because it has no data
 * that could be a copy, and its peers have just said that it never served.
 */
const ASK_TIMEOUT_MS = { joining: 250, otherwise: 1_000 } as const;

/**
 * Throws if the data directory is a copy of another member's. Two processes voting as one member
 * can elect two leaders, so this runs before any raft message is sent.
 */
export async function requireOwnData(
  config: Pick<Config, 'name' | 'dataDir' | 'initialAdvertisePeerUrls'>,
  boot: Pick<Boot, 'memberId' | 'clusterId' | 'isRestart' | 'hasSeenNoLeader'>,
  members: readonly Member[],
  dialer: PeerDialer,
  clock: Pick<Clock, 'timeout'>,
): Promise<void> {
  const { name, dataDir, initialAdvertisePeerUrls: advertisePeerUrls } = config;
  const { memberId, clusterId, isRestart, hasSeenNoLeader } = boot;
  const timeoutMs =
    isRestart || hasSeenNoLeader ? ASK_TIMEOUT_MS.otherwise : ASK_TIMEOUT_MS.joining;
  const started = { name, dataDir, advertisePeerUrls, memberId, clusterId, members };
  const problem =
    ownerOfCopy(started) ?? (await runningTwin(started, dialer, () => clock.timeout(timeoutMs)));
  if (problem !== undefined) throw new Error(problem);
}

/** Detects flags that, according to the stored member list, belong to another member. */
function ownerOfCopy(started: StartedMember): string | undefined {
  const { name, advertisePeerUrls, dataDir, memberId, members } = started;
  const isAdvertised = ({ peerUrls }: Member): boolean =>
    peerUrls.some((url) => advertisePeerUrls.includes(url));
  const self = members.find(({ id }) => id === memberId);
  // If the name matches, the directory is not taken for a copy: the member may just have been given
  // another member's former address.
  if (self === undefined || self.name === name || isAdvertised(self)) return undefined;
  const owner = members.find(isAdvertised);
  if (owner === undefined) return undefined;
  return (
    `the data directory ${dataDir} is that of member ${formatId(memberId)} (${self.name}), but the ` +
    `flags are those of member ${formatId(owner.id)} (${name}): start it on its own data ` +
    `directory; if that is lost, remove member ${formatId(owner.id)} from the cluster and add it again`
  );
}

/** The member is not listening yet, so an answer under its own id comes from another process. */
async function runningTwin(
  { dataDir, memberId, clusterId, members }: StartedMember,
  dialer: PeerDialer,
  timeout: () => AbortSignal,
): Promise<string | undefined> {
  const self = members.find(({ id }) => id === memberId);
  if (self === undefined || members.length < 2) return undefined;
  const signal = timeout();
  const answers = await Promise.allSettled(
    self.peerUrls.map((url) => fetchMembers(url, signal, dialer)),
  );
  const at = answers.findIndex(
    (answer) =>
      answer.status === 'fulfilled' &&
      answer.value.from === memberId &&
      answer.value.clusterId === clusterId,
  );
  if (at < 0) return undefined;
  return (
    `member ${formatId(memberId)} is already running at ${self.peerUrls[at]}: the data directory ` +
    `${dataDir} is a copy of its own. For another member, add it with MemberAdd and start it with ` +
    '--initial-cluster-state=existing on an empty directory'
  );
}
