import {
  decodeMoveLeaderResponse,
  encodeMoveLeaderRequest,
  encodeMoveLeaderResponse,
} from '../etcd/proto/generated/etcdserverpb.ts';
import { formatId } from '../etcd/proto/ids.ts';
import type { CommandBody } from './command.ts';
import { type Connection, method } from './connection.ts';
import { statusMethod } from './endpoint-commands.ts';
import { badArguments } from './failure.ts';
import { parseInteger } from './go-text.ts';
import type { Session } from './session.ts';

const moveLeaderMethod = method(
  'Maintenance/MoveLeader',
  encodeMoveLeaderRequest,
  decodeMoveLeaderResponse,
  true,
);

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
    const moved = await connection.call(moveLeaderMethod, request, session.deadline);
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
    const { header, leader } = await connection.call(statusMethod, {}, session.deadline);
    if (header?.memberId === leader) return { connection, leader };
    connection.close();
  }
  throw badArguments(`no leader endpoint given at [${endpoints.join(' ')}]`);
}
