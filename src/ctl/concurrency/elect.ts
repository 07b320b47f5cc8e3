import { bytesOf } from '../../base/text/go-text.ts';
import type { Connection } from '../../client/connection.ts';
import { Watcher } from '../../client/watcher.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { stopAsked } from '../../command-support/session/program.ts';
import type { Session } from '../../command-support/session/session.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  RangeRequest_SortOrder as order,
  RangeRequest_SortTarget as sortTarget,
} from '../../proto/generated/etcdserverpb.ts';
import type { KeyValue } from '../../proto/generated/mvccpb.ts';
import { rangeAnswer } from '../keys/get.ts';
import { prefixRange } from '../keys/key-range.ts';
import { Contender } from './queue.ts';

export const elect: CommandBody = {
  usage: '<election-name> [proposal]',
  details: `Campaigns with a proposal, prints it when elected, and remains leader until stopped.
With --listen, prints each elected leader instead.`,
  flags: [
    { name: 'listen', short: 'l', type: 'bool', about: 'Observe the election without campaigning' },
  ],
  run: runElect,
};

const ttlSeconds = 60;

async function runElect({ args, flags, session }: Call): Promise<void> {
  const [name, proposal, ...more] = args;
  if (name === undefined || more.length > 0) {
    const words = 'takes one election name argument and an optional proposal argument';
    throw badArguments(`elect ${words}`);
  }
  const isListening = flags.isOn('listen');
  if (proposal === undefined && !isListening) {
    throw badArguments('no proposal argument but -l not set');
  }
  if (proposal !== undefined && isListening) throw badArguments('proposal given but -l is set');
  const connection = await session.connect();
  if (proposal === undefined) await observe(connection, name, session);
  else await campaign(connection, name, proposal, session);
}

async function campaign(
  connection: Connection,
  name: string,
  proposal: string,
  session: Session,
): Promise<void> {
  const place = await Contender.take(connection, name, ttlSeconds, proposal);
  const stop = stopAsked();
  if ((await Promise.race([place.turn(), stop])) === 'stop') {
    await place.leave();
    throw new Failure(exitCodes.error, 'context canceled');
  }
  const elected = await connection.call(methods.KV.Range, { key: bytesOf(place.key) }, Infinity);
  session.show(rangeAnswer(elected, session.isHex));
  const ended = await Promise.race([place.expired, stop]);
  if (ended !== 'stop') throw new Failure(exitCodes.error, 'elect: session expired');
  await place.leave();
}

/** Prints the oldest key, which is the leader's, whenever the key or its value changes. */
async function observe(connection: Connection, name: string, session: Session): Promise<void> {
  const prefix = prefixRange(`${name}/`);
  const first = { ...prefix, sortTarget: sortTarget.CREATE, sortOrder: order.ASCEND, limit: 1 };
  const stop = stopAsked();
  const watcher = new Watcher(connection);
  let shown: KeyValue | undefined;
  let showing: Promise<void> = Promise.resolve();
  const show = async (): Promise<void> => {
    const answer = await connection.call(methods.KV.Range, first, Infinity);
    const [leader] = answer.kvs;
    const isNew = leader !== undefined && leader.modRevision !== shown?.modRevision;
    shown = leader;
    if (isNew) session.show(rangeAnswer({ ...answer, more: false, count: 0 }, session.isHex));
  };
  const lost = new Promise<never>((_, reject) => {
    const fail = (): void => reject(new Failure(exitCodes.error, 'elect: observer lost'));
    const next = (): void => {
      showing = showing.then(show);
      showing.catch(reject);
    };
    watcher.watch(prefix, (news) => (news.kind === 'response' ? next() : fail())).catch(reject);
    next();
  });
  await Promise.race([stop, lost]);
}
