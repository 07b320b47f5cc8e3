import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseServerCommand } from '../../../src/etcd/config/server-command.ts';
import { peerProgram } from '../../support/processes/peers.ts';

export type CommandLine = {
  readonly argv: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The text of the configuration file, in place of flags. */
  readonly file?: string;
};

/** A server's response to a command line, before it does anything else. */
export type Verdict = {
  readonly exitCode: number;
  /** Empty if the command line is accepted. */
  readonly message: string;
};

const fileName = 'config.yaml';
const accepted: Verdict = { exitCode: 0, message: '' };

/**
 * The error that shows etcd accepted its flags. Every data directory that the rows name is prepared
 * to cause it, which stops etcd before it listens.
 */
const stopWords = 'invalid datadir; both member and proxy directories exist';

export function prepareFolder(folder: string, names: readonly string[]): void {
  for (const name of names) {
    for (const part of ['member', 'proxy']) {
      mkdirSync(join(folder, `${name}.etcd`, part), { recursive: true });
    }
  }
}

export function verdictOfEtcd(folder: string, line: CommandLine): Promise<Verdict> {
  const env = { PATH: process.env['PATH'] ?? '', ...line.env };
  return new Promise((resolve) => {
    const options = { cwd: folder, env, timeout: 10_000, killSignal: 'SIGKILL' } as const;
    execFile(peerProgram('etcd'), argumentsOf(folder, line), options, (error, stdout, stderr) => {
      const exitCode = error === null ? 0 : typeof error.code === 'number' ? error.code : -1;
      if (stderr.includes(stopWords)) return resolve(accepted);
      resolve({ exitCode, message: exitCode === 0 ? '' : messageIn(stderr || stdout) });
    });
  });
}

export function verdictOfOurs(folder: string, line: CommandLine): Verdict {
  const command = parseServerCommand(argumentsOf(folder, line), line.env ?? {}, (path) => {
    if (line.file !== undefined && path === fileName) return line.file;
    throw Object.assign(new Error(`cannot read ${path}`), { code: 'ENOENT' });
  });
  if (command.kind !== 'refused') return accepted;
  const [message = ''] = command.message.split(/\n(?:Usage:|Run with)/);
  return { exitCode: command.exitCode, message };
}

function argumentsOf(folder: string, { argv, file }: CommandLine): string[] {
  if (file === undefined) return [...argv];
  writeFileSync(join(folder, fileName), file);
  return [`--config-file=${fileName}`, ...argv];
}

/** A flag error is printed before the usage text; any other is in the last log line. */
function messageIn(stderr: string): string {
  const lines = stderr.split('\n').filter((line) => line !== '');
  const logged = lines.findLast((line) => line.startsWith('{'));
  const plain = lines.find((line) => !line.startsWith('{'));
  if (plain !== undefined) return plain.replace(/^panic: /, '');
  const fields = JSON.parse(logged ?? '{}') as Readonly<Record<string, string>>;
  const variable = fields['environment-variable'];
  if (variable !== undefined) return `${fields['msg']}: ${variable}`;
  return fields['error'] ?? fields['msg'] ?? '';
}
