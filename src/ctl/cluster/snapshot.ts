import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { CallError, received } from '../../client/call-error.ts';
import { Checksum } from '../../command-support/cluster/snapshot-checksum.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { isClusterSpecified } from '../../command-support/session/local-cluster.ts';
import { fileErrorText } from '../../command-support/session/tls.ts';
import { methods } from '../../proto/generated/descriptors.ts';

export const snapshot: CommandBody = {
  commands: [
    {
      name: 'save',
      usage: '<filename>',
      about: 'Saves all data of one member in a file',
      details: `Saves all data of one member in a file, from which a cluster can be restored:

  etcdctl --endpoints=127.0.0.1:2379 snapshot save backup.db

The file gets its final name only once it is complete and synced.`,
      run: runSave,
    },
  ],
};

async function runSave({ args, flags, session }: Call): Promise<void> {
  const [path, ...more] = args;
  if (path === undefined || more.length > 0) {
    throw badArguments('snapshot save expects one argument <filename>');
  }
  const { endpoints } = await session.settings();
  // Without `--endpoints`, several endpoints can only come from the cluster of `etcd-ts up`. Any
  // member will do then.
  if (endpoints.length !== 1 && isClusterSpecified(flags)) {
    const words = 'snapshot must be requested to one selected node, not multiple';
    throw interrupted(`${words} [${endpoints.join(' ')}]`);
  }
  const deadline = flags.isGiven('command-timeout') ? session.deadline : Infinity;
  const connection = await session.connect().catch((error: Error) => {
    throw interrupted(error.message, error);
  });
  const part = `${path}.part`;
  const file = openFile(part);
  try {
    const stream = await connection.serverStream(methods.Maintenance.Snapshot, {}, deadline);
    const checksum = new Checksum();
    let version = '';
    for await (const message of received(stream)) {
      writeAll(file, message.blob);
      checksum.add(message.blob);
      version ||= message.version;
    }
    checksum.check();
    fsyncSync(file);
    renameSync(part, path);
    syncFolder(dirname(path));
    session.output.lines([`Snapshot saved at ${path}`]);
    if (version !== '') session.output.lines([`Server version ${version}`]);
  } catch (error) {
    throw interrupted(
      error instanceof CallError ? error.plainMessage : (error as Error).message,
      error,
    );
  } finally {
    closeSync(file);
    rmSync(part, { force: true });
  }
}

function syncFolder(path: string): void {
  const folder = openSync(path, 'r');
  fsyncSync(folder);
  closeSync(folder);
}

function openFile(path: string): number {
  try {
    return openSync(path, 'w', 0o600);
  } catch (error) {
    throw interrupted(`could not open ${path} (${fileErrorText('open', path, error)})`);
  }
}

function writeAll(file: number, bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length; ) at += writeSync(file, bytes, at);
}

function interrupted(words: string, cause?: unknown): Failure {
  return new Failure(exitCodes.interrupted, words, true, cause);
}
