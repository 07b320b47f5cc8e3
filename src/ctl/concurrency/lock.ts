import { bytesOf } from '../../base/text/go-text.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { runProgram, stopAsked } from '../../command-support/session/program.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { rangeAnswer } from '../keys/get.ts';
import { Contender } from './queue.ts';

export const lock: CommandBody = {
  usage: '<lockname> [exec-command arg1 arg2 ...]',
  details: `Waits for a lock, prints its key, and holds it until stopped. Given a command, runs
it under the lock with ETCD_LOCK_KEY and ETCD_LOCK_REV set, and exits with its exit code.`,
  flags: [
    {
      name: 'ttl',
      type: 'integer',
      initial: '10',
      about: "Seconds until a dead holder's lock is released",
    },
  ],
  run: runLock,
};

const usualTtlSeconds = 60;

async function runLock({ args, flags, session }: Call): Promise<void> {
  const [name, ...command] = args;
  if (name === undefined) {
    throw badArguments('lock takes a lock name argument and an optional command to execute');
  }
  const connection = await session.connect();
  const ttl = flags.number('ttl');
  const place = await Contender.take(connection, name, ttl > 0 ? ttl : usualTtlSeconds);
  const stop = stopAsked();
  const turn = await Promise.race([place.turn(), stop]);
  if (turn === 'stop') {
    await place.leave();
    throw new Failure(exitCodes.error, 'context canceled');
  }
  if (command.length > 0) {
    const own = { ETCD_LOCK_KEY: place.key, ETCD_LOCK_REV: String(turn) };
    const end = await runProgram(command, { ...own, ...session.environment });
    await place.leave();
    if (end === undefined) return;
    throw new Failure(end.code, end.message);
  }
  const held = await connection.call(methods.KV.Range, { key: bytesOf(place.key) }, Infinity);
  if (held.kvs.length === 0) throw new Failure(exitCodes.error, 'lock lost on init');
  session.show(rangeAnswer(held, session.isHex));
  const ended = await Promise.race([place.expired, stop]);
  if (ended !== 'stop') throw new Failure(exitCodes.error, 'session expired');
  await place.leave();
}
