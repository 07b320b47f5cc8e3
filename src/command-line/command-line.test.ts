import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../command-support/session/command.ts';
import { readCommandLine } from './command-line.ts';

const root: Command = {
  name: 'ctl',
  about: '',
  flags: [
    { name: 'endpoints', type: 'list', initial: 'here', about: '' },
    { name: 'write-out', short: 'w', type: 'text', initial: 'simple', about: '' },
    { name: 'timeout', type: 'duration', initial: '5s', about: '' },
  ],
  commands: [
    {
      name: 'get',
      about: '',
      flags: [
        { name: 'limit', type: 'integer', about: '' },
        { name: 'prefix', short: 'p', type: 'bool', about: '' },
      ],
    },
    {
      name: 'lease',
      about: '',
      commands: [
        { name: 'list', about: '' },
        { name: 'grant', about: '' },
      ],
    },
    { name: 'lock', about: '' },
  ],
};

function read(...argv: string[]) {
  const line = readCommandLine(root, argv);
  if (line.kind === 'parse-error') return line.message;
  const { path, args, behindDashes, flags } = line;
  return {
    command: path
      .slice(1)
      .map(({ name }) => name)
      .join(' '),
    args,
    behindDashes,
    given: Array.from(flags.all)
      .filter(({ name }) => flags.isGiven(name))
      .map(
        ({ name, type }) =>
          `${name}=${type === 'list' ? flags.list(name).join() : flags.text(name)}`,
      ),
  };
}

type Read = Exclude<ReturnType<typeof read>, string>;

function line(command: string, given: Partial<Read> = {}): Read {
  return { command, args: [], behindDashes: undefined, given: [], ...given };
}

const understood: readonly (readonly [readonly string[], Read])[] = [
  [['get', 'a'], line('get', { args: ['a'] })],
  [['--endpoints', 'x', 'get', 'a'], line('get', { args: ['a'], given: ['endpoints=x'] })],
  [['get', '--endpoints=x', 'a'], line('get', { args: ['a'], given: ['endpoints=x'] })],
  [['get', '--endpoints=x,y', '--endpoints=z'], line('get', { given: ['endpoints=x,y,z'] })],
  [['get', '--endpoints="x","y""z",w'], line('get', { given: ['endpoints=x,y"z,w'] })],
  [['get', '--endpoints=\nx,\n y\nz'], line('get', { given: ['endpoints=x,y'] })],
  [['--limit', '1', 'get', 'a'], line('get', { args: ['a'], given: ['limit=1'] })],
  [['--prefix', 'get', 'a'], line('get', { args: ['a'], given: ['prefix=true'] })],
  [['-w', 'json', 'lease', 'list'], line('lease list', { given: ['write-out=json'] })],
  [['lease', '-wjson', 'list'], line('lease list', { given: ['write-out=json'] })],
  [['lease', 'list', '-w=json'], line('lease list', { given: ['write-out=json'] })],
  [['get', '-pw', 'json'], line('get', { given: ['write-out=json', 'prefix=true'] })],
  [['get', '--prefix=false'], line('get', { given: ['prefix=false'] })],
  [['get', '--limit=0x10'], line('get', { given: ['limit=16'] })],
  [['get', '--timeout=1m'], line('get', { given: ['timeout=60000'] })],
  [['get', 'get'], line('get', { args: ['get'] })],
  [
    ['get', '--', '-a', '--prefix'],
    line('get', { args: ['-a', '--prefix'], behindDashes: ['-a', '--prefix'] }),
  ],
  [['get', 'a', '--'], line('get', { args: ['a'], behindDashes: [] })],
  [['get', ''], line('get', { args: [''] })],
  [['get', '-'], line('get', { args: ['-'] })],
  // An unambiguous prefix selects a command.
  [['g', 'a'], line('get', { args: ['a'] })],
  [['lea', 'li'], line('lease list')],
  [['lease', 'l', 'x'], line('lease list', { args: ['x'] })],
  [['lease', 'nonsense'], line('lease', { args: ['nonsense'] })],
];

for (const [argv, expected] of understood) {
  test(`understood: ${JSON.stringify(argv)}`, () => assert.deepEqual(read(...argv), expected));
}

const refused: readonly (readonly [readonly string[], string])[] = [
  [['l'], 'unknown command "l" for "ctl"\n\nDid you mean this?\n\tlease\n\tlock\n'],
  [['gat'], 'unknown command "gat" for "ctl"\n\nDid you mean this?\n\tget\n'],
  [['nonsense'], 'unknown command "nonsense" for "ctl"'],
  [['get', '--nonsense'], 'unknown flag: --nonsense'],
  [['get', '-x'], "unknown shorthand flag: 'x' in -x"],
  [['get', '-px'], "unknown shorthand flag: 'x' in -x"],
  [['get', '--limit'], 'flag needs an argument: --limit'],
  [['get', '-w'], "flag needs an argument: 'w' in -w"],
  [
    ['get', '--endpoints="x'],
    'invalid argument "\\"x" for "--endpoints" flag: parse error: a " is missing or misplaced',
  ],
  [['get', '--=x'], 'bad flag syntax: --=x'],
  [
    ['get', '--limit=x'],
    'invalid argument "x" for "--limit" flag: strconv.ParseInt: parsing "x": invalid syntax',
  ],
  [
    ['get', '-p=x'],
    'invalid argument "x" for "-p, --prefix" flag: strconv.ParseBool: parsing "x": invalid syntax',
  ],
  [
    ['get', '--timeout=5'],
    'invalid argument "5" for "--timeout" flag: time: missing unit in duration "5"',
  ],
];

for (const [argv, expected] of refused) {
  test(`refused: ${JSON.stringify(argv)}`, () => assert.equal(read(...argv), expected));
}
