import { badArguments } from '../../command-support/failure.ts';
import type { Call, CommandBody } from '../../command-support/session/command.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import {
  DowngradeRequest_DowngradeAction as action,
  encodeDowngradeResponse,
} from '../../proto/generated/etcdserverpb.ts';

export const downgrade: CommandBody = {
  commands: [
    {
      name: 'cancel',
      about: 'Cancels a downgrade in progress',
      run: (call) => run(call, 'cancel', ''),
    },
    {
      name: 'enable',
      usage: '<TARGET_VERSION>',
      about: 'Starts a downgrade to an earlier version',
      run: (call) => run(call, 'enable', targetOf(call.args)),
    },
    {
      name: 'validate',
      usage: '<TARGET_VERSION>',
      about: 'Checks whether a downgrade is possible',
      run: (call) => run(call, 'validate', targetOf(call.args)),
    },
  ],
};

const actions = { cancel: action.CANCEL, enable: action.ENABLE, validate: action.VALIDATE };

async function run({ session }: Call, name: keyof typeof actions, version: string): Promise<void> {
  const connection = await session.connect();
  const request = { action: actions[name], version };
  const answer = await connection.call(methods.Maintenance.Downgrade, request, session.deadline);
  session.show({
    simple: () => [`Downgrade ${name} success, cluster version ${answer.version}`],
    json: { type: 'etcdserverpb.DowngradeResponse', message: answer },
    protobuf: () => encodeDowngradeResponse(answer),
  });
}

function targetOf(args: readonly string[]): string {
  const [version, ...more] = args;
  if (version === undefined) throw badArguments('TARGET_VERSION not provided');
  if (more.length > 0) throw badArguments('too many arguments');
  if (version === '') throw badArguments('target version not provided');
  return version;
}
