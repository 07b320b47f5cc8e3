import {
  decodeAuthDisableResponse,
  decodeAuthEnableResponse,
  decodeAuthStatusResponse,
  encodeAuthDisableRequest,
  encodeAuthEnableRequest,
  encodeAuthStatusRequest,
  encodeAuthStatusResponse,
} from '../etcd/proto/generated/etcdserverpb.ts';
import type { Call, CommandBody } from './command.ts';
import { hasWords, method } from './connection.ts';
import { badArguments } from './failure.ts';
import { addRole } from './role.ts';
import { grantRole } from './user.ts';

const enable = method('Auth/AuthEnable', encodeAuthEnableRequest, decodeAuthEnableResponse);
const disable = method('Auth/AuthDisable', encodeAuthDisableRequest, decodeAuthDisableResponse);
const status = method('Auth/AuthStatus', encodeAuthStatusRequest, decodeAuthStatusResponse);

export const auth: CommandBody = {
  commands: [
    { name: 'disable', about: 'Disables authentication', run: runDisable },
    { name: 'enable', about: 'Enables authentication', run: runEnable },
    { name: 'status', about: 'Prints whether authentication is enabled', run: runStatus },
  ],
};

async function runEnable({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('auth enable command does not accept any arguments');
  const connection = await session.connect();
  const { deadline } = session;
  try {
    await connection.call(enable, {}, deadline);
  } catch (error) {
    if (!hasWords(error, 'RootRoleNotExist')) throw error;
    await connection.call(addRole, { name: 'root' }, deadline);
    await connection.call(grantRole, { user: 'root', role: 'root' }, deadline);
    await connection.call(enable, {}, deadline);
  }
  session.output.lines(['Authentication Enabled']);
}

async function runDisable({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('auth disable command does not accept any arguments');
  await (await session.connect()).call(disable, {}, session.deadline);
  session.output.lines(['Authentication Disabled']);
}

async function runStatus({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('auth status command does not accept any arguments');
  const found = await (await session.connect()).call(status, {}, session.deadline);
  session.show({
    simple: () => [
      `Authentication Status: ${found.enabled}`,
      `AuthRevision: ${found.authRevision}`,
    ],
    json: { type: 'etcdserverpb.AuthStatusResponse', message: found },
    protobuf: () => encodeAuthStatusResponse(found),
  });
}
