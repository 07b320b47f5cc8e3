import type { Flag } from '../../../command-line/flag-values.ts';
import { DbRefusal, ExitCode } from '../../storage/data-dir/refusal.ts';
import {
  type DbCommand,
  type DbFlagValues,
  operand,
  skipHashCheckFlag,
  textFlag,
} from '../command.ts';
import { memberResult } from '../output.ts';
import { rootPasswordFlag } from '../root-password.ts';
import { defaultMember, type RestoreRequest, restoreSnapshot } from './restore.ts';

const flags: readonly Flag[] = [
  textFlag('data-dir', 'where the data directory is made (default: NAME.etcd)', ''),
  textFlag('wal-dir', 'where its log is made, if that is elsewhere', ''),
  textFlag('name', "the new member's name", defaultMember.name),
  textFlag('initial-cluster', 'all members of the new cluster', defaultMember.initialCluster),
  textFlag(
    'initial-cluster-token',
    'distinguishes clusters with the same URLs',
    defaultMember.token,
  ),
  textFlag('initial-advertise-peer-urls', "this member's peer URLs", defaultMember.peerUrls),
  skipHashCheckFlag,
  rootPasswordFlag,
  {
    name: 'bump-revision',
    type: 'unsigned',
    initial: '0',
    about: 'how much the latest revision grows, so that no client sees one twice',
  },
  {
    name: 'mark-compacted',
    type: 'bool',
    about: 'everything up to the bumped revision counts as compacted, so watches restart',
  },
  {
    name: 'initial-memory-map-size',
    type: 'unsigned',
    initial: '0',
    about: 'accepted for compatibility and ignored',
  },
];

/** Creates a member of a new cluster from a snapshot, like `etcdutl snapshot restore`. */
export const restoreCommand: DbCommand = {
  name: 'restore',
  operands: 'SNAPSHOT',
  summary: 'a data directory for a member of a new cluster, from a snapshot file',
  operandCount: 1,
  flags,
  run: async (call) => {
    const bump = call.flags.number('bump-revision');
    if (bump > 0 !== call.flags.isOn('mark-compacted')) {
      throw new DbRefusal('--mark-compacted required if --revision-bump > 0', {
        exitCode: ExitCode.badArguments,
      });
    }
    const request = restoreRequestOf(call.flags);
    const restored = await restoreSnapshot(operand(call, 0), request, call);
    call.printResult(memberResult(request.dataDir, restored));
  },
};

/** Reads the flags of `restoreCommand`, which `etcd-ts backup restore` has too. */
export function restoreRequestOf(given: DbFlagValues): RestoreRequest {
  const name = given.text('name');
  return {
    member: {
      name,
      initialCluster: given.text('initial-cluster'),
      token: given.text('initial-cluster-token'),
      peerUrls: given.text('initial-advertise-peer-urls'),
    },
    dataDir: given.text('data-dir') || `${name}.etcd`,
    walDir: given.text('wal-dir'),
    skipsHashCheck: given.isOn(skipHashCheckFlag.name),
    bump: given.number('bump-revision'),
    rootPasswordFile: given.text(rootPasswordFlag.name),
  };
}
