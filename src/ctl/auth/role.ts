import { prefixEnd } from '../../base/bytes.ts';
import { quoted } from '../../base/text/go-text.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import type { Session } from '../../command-support/session/session.ts';
import { doneAnswer, headerFields, type Line } from '../../command-support/terminal/answer.ts';
import { Permission_Type as access, type Permission } from '../../proto/generated/authpb.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  type AuthRoleGetResponse,
  encodeAuthRoleGetResponse,
  encodeAuthRoleListResponse,
} from '../../proto/generated/etcdserverpb.ts';
import { type KeyRange, openEnd, plainRange, prefixRange } from '../keys/key-range.ts';

const rangeFlags = [
  { name: 'from-key', type: 'bool', about: 'All keys from this one on' },
  { name: 'prefix', type: 'bool', about: 'All keys with this prefix' },
] as const;

export const role: CommandBody = {
  commands: [
    { name: 'add', usage: '<role name>', about: 'Adds a role', run: runAdd },
    { name: 'delete', usage: '<role name>', about: 'Deletes a role', run: runDelete },
    { name: 'get', usage: '<role name>', about: "Prints a role's permissions", run: runGet },
    {
      name: 'grant-permission',
      usage: '[options] <role name> <permission type> <key> [endkey]',
      about: 'Lets a role read, write or readwrite keys',
      flags: rangeFlags,
      run: runGrant,
    },
    { name: 'list', about: 'Prints all roles', run: runList },
    {
      name: 'revoke-permission',
      usage: '<role name> <key> [endkey]',
      about: 'Revokes a permission from a role',
      flags: rangeFlags,
      run: runRevoke,
    },
  ],
};

function roleName(args: readonly string[], command: string): string {
  const [name, ...more] = args;
  if (name !== undefined && more.length === 0) return name;
  throw badArguments(`role ${command} command requires role name as its argument`);
}

async function runAdd({ args, session }: Call): Promise<void> {
  const name = roleName(args, 'add');
  const answer = await (await session.connect()).call(
    methods.Auth.RoleAdd,
    { name },
    session.deadline,
  );
  session.show(doneAnswer(answer, [`Role ${name} created`], session.isHex));
}

async function runDelete({ args, session }: Call): Promise<void> {
  const name = roleName(args, 'delete');
  const request = { role: name };
  const answer = await (await session.connect()).call(
    methods.Auth.RoleDelete,
    request,
    session.deadline,
  );
  session.show(doneAnswer(answer, [`Role ${name} deleted`], session.isHex));
}

async function runGet({ args, session }: Call): Promise<void> {
  const name = roleName(args, 'get');
  const request = { role: name };
  const answer = await (await session.connect()).call(
    methods.Auth.RoleGet,
    request,
    session.deadline,
  );
  showRole(session, name, answer);
}

export function showRole(session: Session, name: string, answer: AuthRoleGetResponse): void {
  session.show({
    simple: () => roleLines(name, answer.perm),
    fields: () => [
      ...headerFields(answer.header, session.isHex),
      ...answer.perm.flatMap(({ permType, key, rangeEnd }) => [
        `"PermType" :  ${accessName(permType)}`,
        `"Key" : ${quoted(key)}`,
        `"RangeEnd" : ${quoted(rangeEnd)}`,
      ]),
    ],
    json: { type: 'etcdserverpb.AuthRoleGetResponse', message: answer },
    protobuf: () => encodeAuthRoleGetResponse(answer),
  });
}

function accessName(type: number): string {
  return Object.entries(access).find(([, value]) => value === type)?.[0] ?? String(type);
}

function roleLines(name: string, permissions: readonly Permission[]): Line[] {
  const isAll = name === 'root' && permissions.length === 0;
  const linesFor = (type: number): Line[] => {
    if (isAll) return ['\t[, <open ended>'];
    return permissions
      .filter(({ permType }) => permType === type || permType === access.READWRITE)
      .map(permissionLine);
  };
  return [
    `Role ${name}`,
    'KV Read:',
    ...linesFor(access.READ),
    'KV Write:',
    ...linesFor(access.WRITE),
  ];
}

function permissionLine({ key, rangeEnd }: Permission): Line {
  if (rangeEnd.length === 0) return Buffer.concat([Buffer.from('\t'), key]);
  const isOpen = openEnd.length === rangeEnd.length && rangeEnd[0] === 0;
  const end = isOpen ? [Buffer.from('<open ended>')] : [rangeEnd, Buffer.from(')')];
  const isPrefix = key.length > 0 && Buffer.compare(prefixEnd(key), rangeEnd) === 0;
  const note = isPrefix ? [Buffer.from(' (prefix '), key, Buffer.from(')')] : [];
  return Buffer.concat([Buffer.from('\t['), key, Buffer.from(', '), ...end, ...note]);
}

async function runList({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('role list command requires no arguments');
  const answer = await (await session.connect()).call(methods.Auth.RoleList, {}, session.deadline);
  session.show({
    simple: () => answer.roles,
    fields: () => [
      ...headerFields(answer.header, session.isHex),
      `"Roles" :${answer.roles.map((name) => ` ${quoted(name)}`).join('')}`,
    ],
    json: { type: 'etcdserverpb.AuthRoleListResponse', message: answer },
    protobuf: () => encodeAuthRoleListResponse(answer),
  });
}

async function runGrant({ args, flags, session }: Call): Promise<void> {
  const [name, wanted = '', ...keys] = args;
  if (name === undefined || keys.length === 0) {
    const words = 'requires role name, permission type, and key [endkey] as its argument';
    throw badArguments(`role grant command ${words}`);
  }
  const permType = Object.entries(access).find(([one]) => one === wanted.toUpperCase())?.[1];
  if (permType === undefined) throw badArguments(`invalid permission type: ${wanted}`);
  const perm = { permType, ...permissionRange(keys, flags) };
  const connection = await session.connect();
  const answer = await connection.call(
    methods.Auth.RoleGrantPermission,
    { name, perm },
    session.deadline,
  );
  session.show(doneAnswer(answer, [`Role ${name} updated`], session.isHex));
}

async function runRevoke({ args, flags, session }: Call): Promise<void> {
  const [name, ...keys] = args;
  if (name === undefined || keys.length === 0) {
    const words = 'requires role name and key [endkey] as its argument';
    throw badArguments(`role revoke-permission command ${words}`);
  }
  const range = permissionRange(keys, flags);
  const connection = await session.connect();
  const answer = await connection.call(
    methods.Auth.RoleRevokePermission,
    { role: name, ...range },
    session.deadline,
  );
  const done = `is revoked from role ${name}`;
  session.show(doneAnswer(answer, [`${revokedText(keys[0] ?? '', range)} ${done}`], session.isHex));
}

function revokedText(key: string, { rangeEnd }: KeyRange): string {
  if (rangeEnd.length === 0) return `Permission of key ${key}`;
  const end = Buffer.from(rangeEnd).toString();
  return `Permission of range [${key}, ${end === '\0' ? '<open ended>' : `${end})`}`;
}

function permissionRange(keys: readonly string[], flags: FlagValues): KeyRange {
  const [key = '', end] = keys;
  const isPrefix = flags.isOn('prefix');
  const isFromKey = flags.isOn('from-key');
  const both = (): Error => badArguments('--from-key and --prefix flags are mutually exclusive');
  if (key === '') {
    if (isPrefix && isFromKey) throw both();
    return { key: openEnd, rangeEnd: isPrefix || isFromKey ? openEnd : Buffer.alloc(0) };
  }
  if (end !== undefined) {
    if (isPrefix) throw badArguments('unexpected endkey argument with --prefix flag');
    if (isFromKey) throw badArguments('unexpected endkey argument with --from-key flag');
    return plainRange(key, end);
  }
  if (isPrefix && isFromKey) throw both();
  if (isPrefix) return prefixRange(key);
  return isFromKey ? { ...plainRange(key), rangeEnd: openEnd } : plainRange(key);
}
