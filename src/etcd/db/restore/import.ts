import type { Flag } from '../../../command-line/flag-values.ts';
import { maybeParseId } from '../../../proto/ids.ts';
import { type Imported, importEtcd } from '../../bootstrap/conversion/import-etcd.ts';
import {
  electionTimeoutMsDefault,
  leaseTtlSecondsMin,
} from '../../bootstrap/conversion/replay-log.ts';
import { limits } from '../../config/limits.ts';
import { DbRefusal } from '../../storage/data-dir/refusal.ts';
import { nodeDisk } from '../../storage/file-system/node-disk.ts';
import { type DbCall, type DbCommand, operand, skipHashCheckFlag, textFlag } from '../command.ts';
import { locateData } from '../database.ts';
import { memberResult } from '../output.ts';
import { importSnapshot } from './import-snapshot.ts';
import { NewDataDir } from './new-data-dir.ts';

const flags: readonly Flag[] = [
  textFlag('data-dir', 'where the data directory is made (required)'),
  textFlag('wal-dir', 'where its log is made, if that is elsewhere'),
  textFlag('source-wal-dir', "a Go etcd's --wal-dir, if it had one"),
  {
    name: 'election-timeout',
    type: 'unsigned',
    initial: String(electionTimeoutMsDefault),
    about: "the member's --election-timeout, which decides how short a lease may be",
  },
  {
    name: 'max-learners',
    type: 'unsigned',
    initial: String(limits.learnersMax),
    about: "the member's --max-learners, which decides whether a logged learner was added",
  },
  textFlag('member-id', 'the member to import from a snapshot with several (hexadecimal)'),
  textFlag(
    'cluster-id',
    'the snapshot’s cluster (hexadecimal; default: derived from its only member)',
  ),
  skipHashCheckFlag,
];

/** Converts a member's data to the etcd-ts format, keeping its member and cluster ids. */
export const importCommand: DbCommand = {
  name: 'import',
  operands: 'SOURCE',
  summary: 'a data directory from a stopped Go etcd or from a snapshot, with the same members',
  operandCount: 1,
  flags,
  run: async (call) => {
    const dataDir = call.flags.text('data-dir');
    if (dataDir === '') {
      throw new DbRefusal('required flag(s) "data-dir" not set');
    }
    const importInto = await importerOf(call);
    const dir = await NewDataDir.begin(nodeDisk, dataDir, call.flags.text('wal-dir'));
    try {
      const imported = await importInto(dir);
      await dir.finish();
      call.printResult(memberResult(dataDir, imported));
    } catch (error) {
      await dir.abandon();
      throw error;
    }
  },
};

async function importerOf(call: DbCall): Promise<(dir: NewDataDir) => Promise<Imported>> {
  const place = await locateData(operand(call, 0));
  const { flags: given, log, progress } = call;
  switch (place.kind) {
    case 'member':
      throw new DbRefusal(`${place.dataDir} is a data directory of etcd-ts already: copy it`);
    case 'file': {
      const [memberId, clusterId] = [readId(call, 'member-id'), readId(call, 'cluster-id')];
      const skipsHashCheck = given.isOn('skip-hash-check');
      const options = { path: place.path, memberId, clusterId, skipsHashCheck, log, progress };
      return async (dir) => await importSnapshot(options, dir);
    }
    case 'etcd': {
      const options = {
        dataDir: place.dataDir,
        walDir: given.text('source-wal-dir'),
        walDirFlag: '--source-wal-dir',
        leaseTtlSecondsMin: leaseTtlSecondsMin(given.number('election-timeout')),
        learnersMax: given.number('max-learners'),
        log,
        progress,
      };
      return async (dir) => await importEtcd(options, dir);
    }
  }
}

function readId({ flags: given }: DbCall, name: string): bigint | undefined {
  const value = given.text(name);
  if (value === '') return undefined;
  const id = maybeParseId(value);
  if (id !== undefined) return id;
  throw new DbRefusal(`invalid argument ${JSON.stringify(value)} for "--${name}" flag`);
}
