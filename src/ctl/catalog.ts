/** All commands by name. Implementations are loaded on demand to keep startup fast. */
import type { Command, CommandBody } from '../command-support/session/command.ts';

export type CatalogEntry = Pick<Command, 'name' | 'about'> & {
  readonly group: string;
  readonly load: () => Promise<CommandBody>;
};

const keys = 'Key-value commands';
const cluster = 'Cluster maintenance commands';
const concurrency = 'Concurrency commands';
const people = 'Authentication commands';
const program = 'Utility commands';

export const catalog: readonly CatalogEntry[] = [
  {
    name: 'compaction',
    group: keys,
    about: 'Discards key history before a revision',
    load: async () => (await import('./keys/compaction.ts')).compaction,
  },
  {
    name: 'del',
    group: keys,
    about: 'Deletes a key or a range of keys',
    load: async () => (await import('./keys/del.ts')).del,
  },
  {
    name: 'get',
    group: keys,
    about: 'Prints a key or a range of keys',
    load: async () => (await import('./keys/get.ts')).get,
  },
  {
    name: 'lease',
    group: keys,
    about: 'Grants, renews and revokes leases',
    load: async () => (await import('./keys/lease.ts')).lease,
  },
  {
    name: 'put',
    group: keys,
    about: 'Writes a key',
    load: async () => (await import('./keys/put.ts')).put,
  },
  {
    name: 'txn',
    group: keys,
    about: 'Runs a transaction',
    load: async () => (await import('./keys/txn.ts')).txn,
  },
  {
    name: 'watch',
    group: keys,
    about: 'Prints changes of keys as they happen',
    load: async () => (await import('./keys/watch.ts')).watch,
  },
  {
    name: 'alarm',
    group: cluster,
    about: 'Lists and disarms alarms',
    load: async () => (await import('./cluster/alarm.ts')).alarm,
  },
  {
    name: 'defrag',
    group: cluster,
    about: 'Returns unused database space to the disk',
    load: async () => (await import('./cluster/defrag.ts')).defrag,
  },
  {
    name: 'downgrade',
    group: cluster,
    about: 'Prepares a cluster for an earlier version',
    load: async () => (await import('./cluster/downgrade.ts')).downgrade,
  },
  {
    name: 'endpoint',
    group: cluster,
    about: 'Prints health, state and checksums of members',
    load: async () => (await import('./cluster/endpoint-commands.ts')).endpoint,
  },
  {
    name: 'member',
    group: cluster,
    about: 'Lists, adds, changes and removes members',
    load: async () => (await import('./cluster/member.ts')).member,
  },
  {
    name: 'move-leader',
    group: cluster,
    about: 'Makes another member the leader',
    load: async () => (await import('./cluster/move-leader.ts')).moveLeader,
  },
  {
    name: 'snapshot',
    group: cluster,
    about: 'Saves all data in a file',
    load: async () => (await import('./cluster/snapshot.ts')).snapshot,
  },
  {
    name: 'elect',
    group: concurrency,
    about: 'Campaigns in an election or observes it',
    load: async () => (await import('./concurrency/elect.ts')).elect,
  },
  {
    name: 'lock',
    group: concurrency,
    about: 'Acquires a lock, optionally to run a command',
    load: async () => (await import('./concurrency/lock.ts')).lock,
  },
  {
    name: 'auth',
    group: people,
    about: 'Turns authentication on and off',
    load: async () => (await import('./auth/auth.ts')).auth,
  },
  {
    name: 'role',
    group: people,
    about: 'Manages roles and their permissions',
    load: async () => (await import('./auth/role.ts')).role,
  },
  {
    name: 'user',
    group: people,
    about: 'Manages users and their roles',
    load: async () => (await import('./auth/user.ts')).user,
  },
  {
    name: 'help',
    group: program,
    about: 'Prints help for a command',
    load: () => Promise.resolve({ usage: '[command]' }),
  },
  {
    name: 'make-mirror',
    group: program,
    about: 'Mirrors keys to another cluster continuously',
    load: async () => (await import('./keys/make-mirror.ts')).makeMirror,
  },
  {
    name: 'options',
    group: program,
    about: 'Prints the flags that every command takes',
    load: async () => (await import('../command-support/session/options.ts')).options,
  },
  {
    name: 'version',
    group: program,
    about: 'Prints the version',
    load: async () => (await import('./about.ts')).version,
  },
];

/** The etcdctl commands that are not implemented, each with an alternative. */
export const missingCommands: Readonly<Record<string, string>> = {
  check: 'use the etcdctl of etcd for load tests',
  completion: 'shell completion is not implemented',
};
