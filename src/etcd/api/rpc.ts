import type { Rpc } from '../transport/rpc.ts';

export type {
  Call,
  Cancelable,
  Reply,
  Rpc,
  RpcStream,
  StreamRpc,
  UnaryRpc,
} from '../transport/rpc.ts';
export { callInParts, callUnary, REPLY_ROOM_BYTES } from '../transport/rpc.ts';

/** Every method of every service, by path. */
export type RpcTable = ReadonlyMap<string, Rpc>;
