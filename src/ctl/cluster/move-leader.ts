import { parseInteger } from '../../base/text/go-text.ts';
import type { Connection } from '../../client/connection.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { CommandBody } from '../../command-support/session/command.ts';
import type { Session } from '../../command-support/session/session.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { encodeMoveLeaderResponse } from '../../proto/generated/etcdserverpb.ts';
import { formatId } from '../../proto/ids.ts';

export const moveLeader: CommandBody = {
  usage: '<transferee-member-id>',
  details: `Transfers leadership to another member. The endpoints must include the current
leader.`,
  async run({ args, session }) {
    const [text, ...more] = args;
    if (text === undefined || more.length > 0) {
      throw badArguments('move-leader command needs 1 argument');
    }
    const target = parseInteger(text, 16, 'Uint');
    if ('error' in target) throw badArguments(target.error);
    const { connection, leader } = await connectToLeader(session);
    const request = { targetID: target.value };
    const moved = await connection.call(methods.Maintenance.MoveLeader, request, session.deadline);
    session.show({
      simple: () => [
        `Leadership transferred from ${formatId(leader)} to ${formatId(target.value)}`,
      ],
      json: { type: 'etcdserverpb.MoveLeaderResponse', message: moved },
      protobuf: () => encodeMoveLeaderResponse(moved),
    });
  },
};

async function connectToLeader(
  session: Session,
): Promise<{ readonly connection: Connection; readonly leader: bigint }> {
  const { endpoints } = await session.settings();
  for (const endpoint of endpoints) {
    const connection = await session.connect([endpoint]);
    const { header, leader } = await connection.call(
      methods.Maintenance.Status,
      {},
      session.deadline,
    );
    if (header?.memberId === leader) return { connection, leader };
    connection.close();
  }
  throw badArguments(`no leader endpoint given at [${endpoints.join(' ')}]`);
}
