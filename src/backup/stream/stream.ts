import type { Call, Command } from '../../ctl/command.ts';
import { badArguments } from '../../ctl/failure.ts';
import { formatId } from '../../etcd/proto/ids.ts';
import { destinationOf } from '../location.ts';
import { runUntilStopped } from '../run-until-stopped.ts';
import { s3Flags } from '../s3-settings.ts';
import { ChangeStream } from './change-stream.ts';
import { MemberChoice } from './member-choice.ts';
import { StatusServer } from './status-server.ts';
import { StreamClaim } from './stream-claim.ts';

export const stream: Command = {
  name: 'stream',
  usage: '<destination>',
  about: 'Keeps every change beside the backups, until it is stopped',
  details: `Keeps every change of a cluster beside its backups, until it is stopped:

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
    ...s3Flags,
  ],
  run: runStream,
};

const lagMsMin = 1_000;

async function runStream(call: Call): Promise<void> {
  const { flags, session } = call;
  const lagMs = flags.number('max-lag');
  if (lagMs < lagMsMin) throw badArguments('--max-lag must be at least one second');
  const { store } = await destinationOf(call);
  const status = new StatusServer();
  await runUntilStopped(async (stop) => {
    const address = flags.text('listen-status');
    if (address !== '') await status.listen(address, store, lagMs);
    // Each round follows one cluster id, with its own claim, series and snapshot.
    do {
      const { choice: members, view } = await MemberChoice.of(session);
      const clusterId = formatId(view.clusterId);
      const claim = await StreamClaim.take(store, clusterId, stop, () => {
        session.output.complaint(
          'found the claim of another stream: waiting to see whether it still runs',
        );
      });
      try {
        const changes = new ChangeStream({
          session,
          store,
          clusterId,
          members,
          claim,
          lagMs,
          stop,
        });
        status.stream = changes;
        await changes.run();
      } finally {
        await claim.release();
      }
    } while (!stop.aborted);
  }).finally(() => status.close());
}
