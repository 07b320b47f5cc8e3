import { systemClock } from '../../base/clock.ts';
import { limits } from '../config/limits.ts';
import { encodeHash, PasswordHasher } from '../state/auth/password-hasher.ts';
import { DbInUse, DbRefusal, ExitCode } from '../storage/data-dir/refusal.ts';
import { consumeResetFile, writeResetFile } from '../storage/data-dir/root-reset-files.ts';
import { nodeDisk } from '../storage/file-system/node-disk.ts';
import { type DbCommand, operand } from './command.ts';
import { locateData } from './database.ts';
import { givenRootPassword, rootPasswordFlag } from './root-password.ts';
import { lockMember } from './stopped-member.ts';

/** Enough for the member's next poll, and for a read and a write that both nearly time out. */
const ANSWER_MS = 30_000;
const POLL_MS = 100;

/** The member must be running, because the change has to reach its peers through the log. */
export const resetRootCommand: DbCommand = {
  name: 'reset-root',
  operands: 'DIR',
  summary: 'gives root a new password, through the member that runs on DIR',
  operandCount: 1,
  flags: [{ ...rootPasswordFlag, about: 'a file with the new password, or - for standard input' }],
  run: async (call) => {
    const file = call.flags.text(rootPasswordFlag.name);
    const password = file === '' ? undefined : await givenRootPassword(file);
    if (password === undefined) {
      const exitCode = ExitCode.badArguments;
      throw new DbRefusal(`--${rootPasswordFlag.name} is required`, { exitCode });
    }
    const place = await locateData(operand(call, 0));
    if (place.kind !== 'member') {
      throw new DbRefusal(`${operand(call, 0)} is not a data directory of etcd-ts`);
    }
    if (!(await isInUse(place.dataDir))) {
      throw new DbRefusal(`no member is running on ${place.dataDir}: start it first`);
    }
    const hash = await new PasswordHasher({ cost: limits.bcryptCostDefault }).hash(password);
    await askMember(place.dataDir, encodeHash(hash));
    call.printResult({
      text: 'Password updated',
      columns: [['user', 'root']],
      fields: [['User', 'root']],
      json: { user: 'root' },
    });
  },
};

async function isInUse(dataDir: string): Promise<boolean> {
  try {
    await (await lockMember(dataDir, nodeDisk)).release();
    return false;
  } catch (error) {
    if (error instanceof DbInUse) return true;
    throw error;
  }
}

async function askMember(dataDir: string, hashedPassword: string): Promise<void> {
  const expiresMs = systemClock.wallMs() + ANSWER_MS;
  await writeResetFile(dataDir, 'request', { hashedPassword, expiresMs });
  while (systemClock.wallMs() < expiresMs) {
    await systemClock.after(POLL_MS);
    const answer = await consumeResetFile(dataDir, 'answer');
    if (answer?.hashedPassword !== hashedPassword) continue;
    if (answer.error === undefined) return;
    throw new DbRefusal(answer.error);
  }
  throw new DbRefusal(
    (await consumeResetFile(dataDir, 'request')) === undefined
      ? 'the member took the request and did not answer: see its log, and try again'
      : 'the member did not take the request: it may still be starting',
  );
}
