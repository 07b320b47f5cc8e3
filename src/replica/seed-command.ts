/**
 * `etcd-ts replica seed` makes the data directory of a replica's first member from a snapshot of
 * the source, the cluster that the replica copies. The operator runs it before each start of that
 * member, and it is skipped if the member has data.
 */
import { reasonToSkip, writeResult } from '../backup/restore/member-start.ts';
import { badArguments } from '../command-support/failure.ts';
import type { Call } from '../command-support/session/command.ts';
import { identityOf } from '../etcd/db/restore/restore.ts';
import { rootPasswordFlag } from '../etcd/db/root-password.ts';
import { removeAbandonedScratch } from '../etcd/storage/file-system/scratch-folder.ts';
import { formatId } from '../proto/ids.ts';
import { NoRoom, newMemberOf, type Seeding, seed, type WantedMember } from './seed.ts';

/**
 * `working` connects to the source. It is not called for a skipped seed, which must work without
 * the source.
 */
export async function runSeed(
  call: Call,
  working: (run: (work: Seeding) => Promise<void>) => Promise<void>,
): Promise<void> {
  const { flags, session } = call;
  const wanted = wantedMember(call);
  if (flags.isGiven('result-file') && wanted.token === '')
    throw badArguments('--result-file needs --initial-cluster-token');
  const reason = reasonToSkip(call);
  if (reason !== undefined) session.output.complaint(reason);
  else
    await working(async (work) => {
      await removeAbandonedScratch();
      const { columns, json } = await seed(work, wanted).catch((error: unknown) => {
        if (!(error instanceof NoRoom)) throw error;
        const { message: refusal, storeBytes } = error;
        writeResult(call, { refusal, code: 'no-space', choices: [], storeBytes });
        throw error;
      });
      const line = columns.map((column) => column.join(' ')).join(', ');
      session.output.lines([session.form === 'json' ? JSON.stringify(json) : line]);
    });
  if (!flags.isGiven('result-file')) return;
  const { clusterId } = await identityOf(newMemberOf(wanted));
  writeResult(call, { clusterId: formatId(clusterId) });
}

function wantedMember({ flags }: Call): WantedMember {
  const quotaBytes = flags.number('quota-backend-bytes');
  if (quotaBytes === 0) throw badArguments('--quota-backend-bytes must not be 0');
  return {
    dataDir: flags.text('data-dir'),
    walDir: flags.text('wal-dir'),
    name: flags.text('name'),
    peerUrls: flags.text('initial-advertise-peer-urls'),
    token: flags.text('initial-cluster-token'),
    rootPasswordFile: flags.text(rootPasswordFlag.name),
    quotaBytes: quotaBytes < 0 ? Infinity : quotaBytes,
    replaces: flags.text('replaces'),
    refusesAuthentication: flags.isOn('refuse-authentication'),
  };
}
