import { spawn } from 'node:child_process';
import type { Log } from '../../../base/log.ts';
import { sendDatagram } from './datagram.ts';

/** systemd's own program, for a Node.js that cannot send datagrams to a Unix socket. */
const systemdNotify = ['systemd-notify', '--ready'] as const;

/**
 * Tells the service manager, if `NOTIFY_SOCKET` names one, that the member is ready. A failure does
 * not affect serving. By default systemd accepts notifications only from a unit's main process, so
 * this process sends it if it can.
 */
export async function notifyReady(
  socket: string | undefined,
  log: Log,
  [program, ...args]: readonly [string, ...string[]] = systemdNotify,
): Promise<void> {
  if (socket === undefined || socket === '') return;
  log.info('notifying init daemon');
  if (sendDatagram(socket, 'READY=1')) {
    log.info('successfully notified init daemon');
    return;
  }
  // `spawn` throws some failures instead of emitting them. And if descriptors have run out, the
  // child has no pipe.
  const failure = await run(program, args).catch((error: unknown) => String(error));
  if (failure === undefined)
    log.info('successfully notified init daemon', noteFor(process.getuid?.()));
  else log.error('failed to notify systemd for readiness', { error: failure });
}

/** Without root, the notification comes from a child process, which systemd ignores by default. */
function noteFor(user: number | undefined): { readonly note?: string } {
  return user === 0 ? {} : { note: 'systemd hears it only in a unit with NotifyAccess=all' };
}

/** Runs the program and resolves with its error text if it fails. */
function run(program: string, args: readonly string[]): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    child.on('error', reject);
    let said = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      said = `${said}${text}`.slice(0, 1_000);
    });
    child.on('close', (code) => resolve(code === 0 ? undefined : `${program}: ${said.trim()}`));
  });
}
