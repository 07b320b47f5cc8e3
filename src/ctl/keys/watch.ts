import { createInterface } from 'node:readline';
import { quoted } from '../../base/text/go-text.ts';
import { Watcher, type WatchUpdate } from '../../client/watcher.ts';
import { readCommandLine } from '../../command-line/command-line.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments, exitCodes, Failure } from '../../command-support/failure.ts';
import type { Call, Command, CommandBody } from '../../command-support/session/command.ts';
import { runProgram } from '../../command-support/session/program.ts';
import type { Session } from '../../command-support/session/session.ts';
import { type Answer, headerFields, type Line } from '../../command-support/terminal/answer.ts';
import { goJson } from '../../command-support/terminal/go-json.ts';
import { wordsOf } from '../../command-support/terminal/input.ts';
import { etcdMessage } from '../../proto/errors.ts';
import {
  encodeWatchResponse,
  type WatchCreateRequestInit,
  type WatchResponse,
} from '../../proto/generated/etcdserverpb.ts';
import type { Event } from '../../proto/generated/mvccpb.ts';
import { plainRange, prefixRange } from './key-range.ts';
import { fieldLines, simpleLines } from './key-values.ts';

export const watch: CommandBody = {
  usage: '[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]',
  details: `Prints every change to a key, prefix or range until stopped. A command after -- runs
for every change, with ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and
ETCD_WATCH_VALUE set.`,
  flags: [
    {
      name: 'interactive',
      short: 'i',
      type: 'bool',
      about: 'Read lines such as "watch key" and "progress" from standard input',
    },
    { name: 'prefix', type: 'bool', about: 'All keys with this prefix' },
    { name: 'prev-kv', type: 'bool', about: 'Also print the previous key and value' },
    { name: 'progress-notify', type: 'bool', about: 'Print periodic progress notifications' },
    { name: 'rev', type: 'integer', about: 'Begin with the changes of this revision' },
  ],
  run: runWatch,
};

/** A watch request and the command to run for each event. */
type Wanted = { readonly request: WatchCreateRequestInit; readonly command: readonly string[] };

async function runWatch(call: Call): Promise<void> {
  const { session, flags } = call;
  const { ETCDCTL_WATCH_KEY: key = '', ETCDCTL_WATCH_RANGE_END: end = '' } = session.environment;
  if (key === '' && end !== '') {
    const words = `ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${quoted(end)}`;
    throw badArguments(words);
  }
  if (flags.isOn('interactive')) return await runInteractive(session, flags);
  const wanted = wantedOf(call, session);
  const watcher = new Watcher(await session.connect());
  await new Promise<void>((resolve, reject) => {
    printInOrder(watcher, wanted, session, resolve).catch(reject);
  });
  throw new Failure(exitCodes.interrupted, 'watch is canceled by the server');
}

type Typed = Pick<Call, 'args' | 'behindDashes' | 'flags'>;

function wantedOf({ args, behindDashes, flags }: Typed, { environment }: Session): Wanted {
  const wrong = (why: string): Failure => badArguments(`bad number of arguments${why}`);
  if (behindDashes?.length === 0) throw wrong(' (found separator --, but no commands)');
  const command = behindDashes ?? [];
  const given = args.slice(0, args.length - command.length);
  const { ETCDCTL_WATCH_KEY: variable = '', ETCDCTL_WATCH_RANGE_END: end = '' } = environment;
  if (variable !== '' && given.length > 0) throw wrong(' (found conflicting environment key)');
  const keys = variable === '' ? given : [variable, ...(end === '' ? [] : [end])];
  const [key, rangeEnd] = keys;
  if (key === undefined) throw wrong('');
  const isPrefix = flags.isOn('prefix');
  if (isPrefix && keys.length === 2) {
    throw badArguments('`range_end` and `--prefix` are mutually exclusive');
  }
  const range = isPrefix ? prefixRange(key) : plainRange(key, keys.length === 2 ? rangeEnd : '');
  const request = {
    ...range,
    startRevision: flags.number('rev'),
    prevKv: flags.isOn('prev-kv'),
    progressNotify: flags.isOn('progress-notify'),
  };
  return { request, command };
}

/** Reads watch commands from standard input and prints the events of all of them. */
async function runInteractive(session: Session, flags: FlagValues): Promise<void> {
  const watcher = new Watcher(await session.connect());
  const failed = Promise.withResolvers<never>();
  const typed = async (): Promise<void> => {
    for await (const line of createInterface({ input: process.stdin, terminal: false })) {
      await obey(line, watcher, session, flags, failed.reject);
    }
  };
  await Promise.race([typed(), failed.promise]);
  throw new Failure(exitCodes.invalidInput, 'error reading watch request line: EOF');
}

const typedCommands: Command = {
  name: '',
  about: '',
  commands: [{ name: 'watch', about: '', ...watch }],
};

async function obey(
  line: string,
  watcher: Watcher,
  session: Session,
  flags: FlagValues,
  fail: (error: unknown) => void,
): Promise<void> {
  const words = wordsOf(line);
  const complain = (why: string): void => session.output.complaint(`Invalid command${why}`);
  if (words.length === 0) return complain(`: ${line} (watch and progress supported)`);
  if (words[0] === 'progress') return await watcher.requestProgress();
  if (words[0] !== 'watch') return complain(` ${line} (only support watch)`);
  if (words.length < 2 && !session.environment['ETCDCTL_WATCH_KEY']) {
    return complain(` ${line} (command type or key is not provided)`);
  }
  const read = readCommandLine(typedCommands, words);
  if (read.kind === 'parse-error') throw badArguments(read.message);
  const { request, command } = wantedOf(read, session);
  const progressNotify = flags.isOn('progress-notify') || request.progressNotify;
  const wanted = { request: { ...request, progressNotify }, command };
  printInOrder(watcher, wanted, session, () => {}).catch(fail);
}

/** Waits for each event's command before printing the next. Resolves once the watch exists. */
async function printInOrder(
  watcher: Watcher,
  { request, command }: Wanted,
  session: Session,
  onOver: () => void,
): Promise<void> {
  const failed = Promise.withResolvers<void>();
  let printed: Promise<void> = Promise.resolve();
  const print = async (news: WatchUpdate): Promise<void> => {
    if (news.kind !== 'over') await printNews(news, command, session);
    if (news.kind !== 'response') onOver();
  };
  const tell = (news: WatchUpdate): void => {
    printed = printed.then(() => print(news));
    printed.catch(failed.reject);
  };
  await watcher.watch(request, tell);
  await failed.promise;
}

const nothing: WatchResponse = {
  header: undefined,
  watchId: 0n,
  created: false,
  canceled: true,
  compactRevision: 0,
  cancelReason: '',
  fragment: false,
  events: [],
};

async function printNews(
  news: Exclude<WatchUpdate, { kind: 'over' }>,
  command: readonly string[],
  session: Session,
): Promise<void> {
  const response = news.kind === 'response' ? news.response : nothing;
  const { header, canceled, events } = response;
  if (canceled) {
    const compacted = etcdMessage('Compacted');
    const reason = news.kind === 'lost' ? news.reason.message : compacted;
    session.output.complaint(`watch was canceled (${reason})`);
  }
  if (!canceled && events.length === 0 && header !== undefined && header.revision !== 0) {
    session.output.lines([`progress notify: ${header.revision}`]);
  }
  session.show(watchAnswer(response, session.isHex));
  if (command.length === 0) return;
  for (const event of events) await runFor(event, header?.revision ?? 0, command, session);
}

function watchAnswer(response: WatchResponse, isHex: boolean): Answer {
  const { header, events, compactRevision, canceled, created, cancelReason } = response;
  return {
    simple: () => events.flatMap((event) => simpleEvent(event, isHex)),
    fields: () => [
      ...headerFields(header, isHex),
      ...events.flatMap(({ type, kv, prevKv }) => [
        `"Type" : ${typeName(type)}`,
        ...(prevKv === undefined ? [] : fieldLines(prevKv, isHex, 'Prev')),
        ...(kv === undefined ? [] : fieldLines(kv, isHex)),
      ]),
    ],
    json: {
      value: {
        Header: goJson('etcdserverpb.ResponseHeader', header ?? {}),
        Events: events.length === 0 ? null : events.map((one) => goJson('mvccpb.Event', one)),
        CompactRevision: compactRevision,
        Canceled: canceled,
        Created: created,
        CancelReason: cancelReason,
      },
    },
    protobuf: () => encodeWatchResponse({ header, events, compactRevision, canceled, created }),
  };
}

function simpleEvent({ type, kv, prevKv }: Event, isHex: boolean): Line[] {
  const kvs = [prevKv, kv].filter((one) => one !== undefined);
  return [typeName(type), ...simpleLines(kvs, isHex)];
}

function typeName(type: number): string {
  return type === 1 ? 'DELETE' : 'PUT';
}

async function runFor(
  { type, kv }: Event,
  revision: number,
  command: readonly string[],
  { environment, output }: Session,
): Promise<void> {
  const end = await runProgram(command, {
    ...environment,
    ETCD_WATCH_REVISION: String(revision),
    ETCD_WATCH_EVENT_TYPE: quoted(typeName(type)),
    ETCD_WATCH_KEY: quoted(kv?.key ?? ''),
    ETCD_WATCH_VALUE: quoted(kv?.value ?? ''),
  });
  if (end === undefined) return;
  output.complaint(`command [${command.map(quoted).join(' ')}] error (${end.message})`);
  throw new Failure(exitCodes.error, end.message, false);
}
