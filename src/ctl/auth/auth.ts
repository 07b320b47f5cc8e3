import { hasEtcdError } from '../../client/call-error.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { encodeAuthStatusResponse } from '../../proto/generated/etcdserverpb.ts';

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
    await connection.call(methods.Auth.AuthEnable, {}, deadline);
  } catch (error) {
    if (!hasEtcdError(error, 'RootRoleNotExist')) throw error;
    await connection.call(methods.Auth.RoleAdd, { name: 'root' }, deadline);
    await connection.call(methods.Auth.UserGrantRole, { user: 'root', role: 'root' }, deadline);
    await connection.call(methods.Auth.AuthEnable, {}, deadline);
  }
  session.output.lines(['Authentication Enabled']);
}

async function runDisable({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('auth disable command does not accept any arguments');
  await (await session.connect()).call(methods.Auth.AuthDisable, {}, session.deadline);
  session.output.lines(['Authentication Disabled']);
}

async function runStatus({ args, session }: Call): Promise<void> {
  if (args.length > 0) throw badArguments('auth status command does not accept any arguments');
  const found = await (await session.connect()).call(methods.Auth.AuthStatus, {}, session.deadline);
  session.show({
    simple: () => [
      `Authentication Status: ${found.enabled}`,
      `AuthRevision: ${found.authRevision}`,
    ],
    json: { type: 'etcdserverpb.AuthStatusResponse', message: found },
    protobuf: () => encodeAuthStatusResponse(found),
  });
}
