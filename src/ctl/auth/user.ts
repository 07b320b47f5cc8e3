import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { doneAnswer } from '../../command-support/terminal/answer.ts';
import type { Input } from '../../command-support/terminal/input.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  encodeAuthUserGetResponse,
  encodeAuthUserListResponse,
} from '../../proto/generated/etcdserverpb.ts';
import { showRole } from './role.ts';

const interactive = {
  name: 'interactive',
  type: 'bool',
  initial: 'true',
  about: 'Ask for the password; otherwise it is the first word of standard input',
} as const;

export const user: CommandBody = {
  commands: [
    {
      name: 'add',
      usage: '<user name or user:password> [options]',
      about: 'Adds a user',
      flags: [
        interactive,
        { name: 'new-user-password', type: 'text', about: 'The password' },
        { name: 'no-password', type: 'bool', about: 'Create a user for certificate login only' },
      ],
      run: runAdd,
    },
    { name: 'delete', usage: '<user name>', about: 'Deletes a user', run: runDelete },
    {
      name: 'get',
      usage: '<user name> [options]',
      about: 'Prints the roles of a user',
      flags: [{ name: 'detail', type: 'bool', about: "Also print the roles' permissions" }],
      run: runGet,
    },
    {
      name: 'grant-role',
      usage: '<user name> <role name>',
      about: 'Grants a role to a user',
      run: runGrant,
    },
    { name: 'list', about: 'Prints all users', run: runList },
    {
      name: 'passwd',
      usage: '<user name> [options]',
      about: 'Changes the password of a user',
      flags: [interactive],
      run: runPassword,
    },
    {
      name: 'revoke-role',
      usage: '<user name> <role name>',
      about: 'Revokes a role from a user',
      run: runRevoke,
    },
  ],
};

function userName(args: readonly string[], command: string): string {
  const [name, ...more] = args;
  if (name !== undefined && more.length === 0) return name;
  throw badArguments(`user ${command} command requires user name as its argument`);
}

async function runAdd({ args, flags, session }: Call): Promise<void> {
  const text = userName(args, 'add');
  const noPassword = flags.isOn('no-password');
  const { name, password } = noPassword
    ? { name: text, password: '' }
    : await newUser(text, flags, session.input);
  const request = { name, password, options: { noPassword } };
  const answer = await (await session.connect()).call(
    methods.Auth.UserAdd,
    request,
    session.deadlineFromNow(),
  );
  session.show(doneAnswer(answer, [`User ${name} created`], session.isHex));
}

type NewUser = { readonly name: string; readonly password: string };

async function newUser(text: string, flags: FlagValues, input: Input): Promise<NewUser> {
  const given = flags.text('new-user-password');
  if (given !== '') return { name: text, password: given };
  const at = text.indexOf(':');
  if (at === -1) return { name: text, password: await askPassword(text, flags, input) };
  if (at === 0) throw badArguments('empty user name is not allowed');
  return { name: text.slice(0, at), password: text.slice(at + 1) };
}

async function askPassword(name: string, flags: FlagValues, input: Input): Promise<string> {
  if (!flags.isOn('interactive')) return input.word();
  const password = await input.secret(`Password of ${name}: `);
  if (password === '') throw badArguments('empty password');
  const again = await input.secret(`Type password of ${name} again for confirmation: `);
  if (password !== again) throw badArguments('given passwords are different');
  return password;
}

async function runDelete({ args, session }: Call): Promise<void> {
  const name = userName(args, 'delete');
  const answer = await (await session.connect()).call(
    methods.Auth.UserDelete,
    { name },
    session.deadline,
  );
  session.show(doneAnswer(answer, [`User ${name} deleted`], session.isHex));
}

async function runGet({ args, flags, session }: Call): Promise<void> {
  const name = userName(args, 'get');
  const connection = await session.connect();
  const found = await connection.call(methods.Auth.UserGet, { name }, session.deadline);
  if (flags.isOn('detail')) {
    session.output.lines([`User: ${name}`]);
    for (const role of found.roles) {
      session.output.lines(['']);
      showRole(
        session,
        role,
        await connection.call(methods.Auth.RoleGet, { role }, session.deadline),
      );
    }
    return;
  }
  session.show({
    simple: () => [`User: ${name}`, `Roles:${found.roles.map((role) => ` ${role}`).join('')}`],
    json: { type: 'etcdserverpb.AuthUserGetResponse', message: found },
    protobuf: () => encodeAuthUserGetResponse(found),
  });
}

async function runList({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('user list command requires no arguments');
  const found = await (await session.connect()).call(methods.Auth.UserList, {}, session.deadline);
  session.show({
    simple: () => found.users,
    json: { type: 'etcdserverpb.AuthUserListResponse', message: found },
    protobuf: () => encodeAuthUserListResponse(found),
  });
}

async function runPassword({ args, flags, session }: Call): Promise<void> {
  const name = userName(args, 'passwd');
  const password = await askPassword(name, flags, session.input);
  const connection = await session.connect();
  const request = { name, password };
  const answer = await connection.call(
    methods.Auth.UserChangePassword,
    request,
    session.deadlineFromNow(),
  );
  session.show(doneAnswer(answer, ['Password updated'], session.isHex));
}

async function runGrant({ args, session }: Call): Promise<void> {
  const needs = 'user grant command requires user name and role name as its argument';
  const [name, role] = twoArguments(args, needs);
  const request = { user: name, role };
  const answer = await (await session.connect()).call(
    methods.Auth.UserGrantRole,
    request,
    session.deadline,
  );
  session.show(doneAnswer(answer, [`Role ${role} is granted to user ${name}`], session.isHex));
}

async function runRevoke({ args, session }: Call): Promise<void> {
  const needs = 'user revoke-role requires user name and role name as its argument';
  const [name, role] = twoArguments(args, needs);
  const answer = await (await session.connect()).call(
    methods.Auth.UserRevokeRole,
    { name, role },
    session.deadline,
  );
  session.show(doneAnswer(answer, [`Role ${role} is revoked from user ${name}`], session.isHex));
}

function twoArguments(args: readonly string[], refusal: string): readonly [string, string] {
  const [first, second, ...more] = args;
  if (first === undefined || second === undefined || more.length > 0) throw badArguments(refusal);
  return [first, second];
}
