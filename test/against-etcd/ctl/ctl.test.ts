/**
 * `etcd-ts ctl` beside the real etcdctl, both against our server: the outputs must be equal.
 * `SERVER=etcd` has both talk to Go etcd, `CASES=auth,leases` runs only these files.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Flag } from '../../../src/command-line/flag-values.ts';
import type { CommandBody } from '../../../src/command-support/session/command.ts';
import { globalFlags } from '../../../src/command-support/session/global-flags.ts';
import { catalog, missingCommands } from '../../../src/ctl/catalog.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { kindUnderTest } from '../../support/processes/member-process.ts';
import { missingPeers } from '../../support/processes/peers.ts';
import { chosenCaseFiles } from '../etcdctl/case-file.ts';
import { type Client, Command, etcdctl } from '../etcdctl/command.ts';
import { CommandWithin } from '../etcdctl/command-within.ts';
import { commandsInHelp, globalFlagsInHelp, type HelpCommand } from '../etcdctl/help.ts';
import { assertAlike, type Comparison } from '../etcdctl/run-cases.ts';
import { commandOf, type Shown } from '../etcdctl/side.ts';

const skip = missingPeers('etcdctl', ...(kindUnderTest === 'etcd' ? (['etcd'] as const) : []));

/** These commands wait for a signal, or start programs that print their own output. */
const processesOfTheirOwn: readonly string[] = [
  'watch',
  'lock',
  'elect',
  'lease keep-alive',
  'make-mirror',
];

const etcdTsCtl: Client = (options) => {
  const command = commandOf(options.args);
  // etcdctl runs the commands that `ctl` lacks, so that later cases see the same data.
  if (isMissing(command)) return etcdctl(options);
  return processesOfTheirOwn.includes(command)
    ? new Command([etcdTs, 'ctl'], options)
    : new CommandWithin(options);
};

function isMissing(command: string): boolean {
  return (command.split(' ')[0] ?? '') in missingCommands;
}

type Difference = {
  readonly why: string;
  readonly pattern: RegExp;
  readonly part: 'stdout' | 'stderr';
  readonly to: string;
};

/** Known differences in wording. Everything else must be equal. */
const differences: readonly Difference[] = [
  {
    why: 'etcdctl shows the log of its client library; ours says in a line of text what is wrong',
    part: 'stderr',
    pattern: /^(?:\{"level":.*|warning: .*|Error: .* are both given: unset one of them)\n/gm,
    to: '',
  },
  {
    why: 'with --debug, gRPC for Go follows the settings with a log of its own',
    part: 'stderr',
    pattern: /(?<=^ETCDCTL_WRITE_OUT=.*\n)[\s\S]*/m,
    to: '',
  },
  {
    why: 'help texts are our own; a test below compares the names of commands and flags',
    part: 'stderr',
    pattern: /^Usage:\n[\s\S]*/m,
    to: '<usage>',
  },
  {
    why: 'as above',
    part: 'stdout',
    pattern: /^[\s\S]*^(?:Usage:\n|.*\n\n +--auth-jwt-token)[\s\S]*/m,
    to: '<help>',
  },
  {
    why: 'to hide a password etcdctl runs stty, which there is no terminal for',
    part: 'stderr',
    pattern: /^stty: .*\n/gm,
    to: '',
  },
  {
    why: 'etcdctl names what `get` would take instead of what was given',
    part: 'stderr',
    pattern: /(?<=unknown consistency flag )".*"/,
    to: '<given>',
  },
  {
    why: 'the version: ours is that of the API',
    part: 'stdout',
    pattern: /(?<=^etcdctl version: 3\.7\.)\d+/m,
    to: '<n>',
  },
];

const comparison: Comparison = {
  sides: [
    { kind: kindUnderTest, client: etcdctl },
    { kind: kindUnderTest, client: etcdTsCtl },
  ],
  common(shown: Shown) {
    // `ctl` need not reproduce etcdctl's crashes.
    if (/^panic: |marshal unsupported for type/m.test(shown.stderr)) return undefined;
    const texts = { stdout: shown.stdout, stderr: shown.stderr };
    for (const { part, pattern, to } of differences) texts[part] = texts[part].replace(pattern, to);
    return { ...shown, ...texts };
  },
};

describe('etcd-ts ctl prints what etcdctl prints', { concurrency: 2 }, () => {
  for (const file of chosenCaseFiles('plain')) {
    test(file.name, { skip }, (t) => assertAlike(t, file, comparison));
  }
});

test('ctl has every command and flag of etcdctl, except those it lists as missing', {
  skip,
}, async () => {
  const theirs = [globalFlagsInHelp(), ...commandsInHelp()].map(theirFlags);
  const loaded = catalog.map(async ({ name, load }) => ourFlags(name, await load()));
  const ours = [['', namesOf(globalFlags)], ...(await Promise.all(loaded)).flat()];
  const common = theirs.filter(([name]) => !isMissing(name));
  assert.deepEqual(Object.fromEntries(ours), Object.fromEntries(common));
  const firstWords = theirs.map(([name]) => name.split(' ')[0]);
  for (const name of Object.keys(missingCommands)) assert.ok(firstWords.includes(name), name);
});

type Flags = readonly [command: string, flags: readonly string[]];

function theirFlags({ name, flags, shorthands }: HelpCommand): Flags {
  const letters = Array.from(shorthands, ([short, long]) => `${long} -${short}`);
  return [name, [...flags, ...letters].filter((flag) => !flag.startsWith('help')).sort()];
}

function ourFlags(name: string, { flags = [], commands = [] }: CommandBody): Flags[] {
  if (commands.length === 0) return [[name, namesOf(flags)]];
  return commands.flatMap((one) =>
    ourFlags(`${name} ${one.name}`, { ...one, flags: [...flags, ...(one.flags ?? [])] }),
  );
}

function namesOf(flags: readonly Flag[]): readonly string[] {
  const letters = flags.flatMap(({ name, short }) => (short ? [`${name} -${short}`] : []));
  return [...flags.map(({ name }) => name), ...letters].sort();
}
