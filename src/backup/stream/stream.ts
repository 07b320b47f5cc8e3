import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, Command } from '../../command-support/session/command.ts';
import { etcdMessage } from '../../proto/errors.ts';
import { cloudFlags } from '../cloud/clouds.ts';
import { recipientFlags } from '../destination/encryption.ts';
import { mayLackKey, refuseIfEncrypted, unencryptedFlag } from '../destination/unencrypted.ts';
import { type Source, sourceOf } from '../source/source.ts';
import { destinationOf } from '../work/location.ts';
import { doWork, type Work } from '../work/work.ts';
import { ChangeStream, type StreamSettings } from './change-stream.ts';
import { MemberChoice } from './member-choice.ts';
import { StatusServer } from './status-server.ts';
import { StreamClaim } from './stream-claim.ts';

export const stream: Command = {
  name: 'stream',
  usage: '<destination>',
  about: 'Keeps every change beside the backups, until it is stopped',
  details: `Keeps every change of a cluster's keys, users and roles beside its backups, until it is
stopped:

  etcd-ts backup stream --endpoints=127.0.0.1:2379 /backups/main/

"restore" then reaches every revision and moment since the oldest backup, and loses at most
--max-lag of the last changes while the cluster and the location answer in time. Stopped and started
again it goes on where it was; when the cluster has compacted that meanwhile, it saves a backup and
begins anew.`,
  flags: [
    {
      name: 'max-lag',
      type: 'duration',
      initial: '10s',
      about: 'How long a change may take to reach the destination',
    },
    {
      name: 'listen-status',
      type: 'text',
      about: 'HOST:PORT at which to serve /status (what can be restored, as JSON) and /livez',
    },
    ...recipientFlags,
    unencryptedFlag,
    ...cloudFlags,
  ],
  run: runStream,
};

const lagMsMin = 1_000;
const frozenMsDefault = 3_000;
/**
 * `backup stream` writes a file every few seconds, and many files make listings slow. So it merges
 * them once there are this many.
 */
const mergeEveryFiles = 64;

async function runStream(call: Call): Promise<void> {
  const { flags } = call;
  const lagMs = flags.number('max-lag');
  if (lagMs < lagMsMin) throw badArguments('--max-lag must be at least one second');
  const { store } = await destinationOf(call);
  const status = new StatusServer();
  const source = sourceOf(call);
  // Leave a frozen member quickly, unless `--command-timeout` says that the members are slow.
  const frozenMs = flags.isGiven('command-timeout') ? source.answerMs : frozenMsDefault;
  await doWork(call, store, async (work) => {
    if (mayLackKey(call, work.encryption)) await refuseIfEncrypted(store);
    const address = flags.text('listen-status');
    if (address !== '') await status.listen(address, work, lagMs);
    await keepStreaming(work, source, { lagMs, frozenMs, mergeEveryFiles }, status);
  }).finally(() => status.close());
}

/**
 * Streams until it is stopped. If a cluster with another id takes the place of the first, the loop
 * starts over with that cluster. If the password is refused, the stream stores what it has and
 * fails, because the password is a flag or a variable, and only a restart brings a new one.
 */
export async function keepStreaming(
  given: Work,
  source: Source,
  settings: StreamSettings,
  status: Pick<StatusServer, 'stream'>,
): Promise<void> {
  const refused = new AbortController();
  const onPasswordRefused = (): void => refused.abort();
  const work = { ...given, stop: AbortSignal.any([given.stop, refused.signal]) };
  do {
    const members = await MemberChoice.of(source);
    const claim = await StreamClaim.take(work, members.clusterId);
    const changes = new ChangeStream({
      work,
      source,
      members,
      claim,
      onPasswordRefused,
      ...settings,
    });
    status.stream = changes;
    try {
      await changes.run();
    } finally {
      await claim.release();
    }
  } while (!work.stop.aborted);
  if (!refused.signal.aborted) return;
  const advice = 'start the stream again with the current password';
  throw new Failure(exitCodes.badConnection, `${etcdMessage('AuthFailed')}: ${advice}`);
}
