import type { FastifyInstance } from 'fastify';
import { emptyBytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { dataHeaders } from '../../../base/page/http-rules.ts';
import type { TopAnswer } from '../../../base/page/top-picture.ts';
import { isEtcdError } from '../../../proto/errors.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import { type Call, callUnary, type RpcTable, type UnaryRpc } from '../../transport/rpc.ts';
import { statusOf } from '../../transport/status.ts';
import { GatewayCall } from './gateway-call.ts';
import { httpExchange } from './gateway-exchange.ts';
import { methodNotAllowed } from './text-response.ts';

/**
 * Serves the data of `etcd-ts top` to the status page. It calls the RPCs, so that their permission
 * checks apply and refusals are audited.
 */
export function registerTopData(app: FastifyInstance, rpcs: RpcTable, clock: Clock): void {
  app.all('/top.json', async (request, reply) => {
    if (request.method !== 'GET') return methodNotAllowed(reply);
    const call = new GatewayCall(httpExchange(request.raw, reply.raw, {}), clock);
    const json = JSON.stringify(await answerTo(call, rpcs).finally(() => call.close()));
    return reply.headers(dataHeaders).type('application/json').send(Buffer.from(json));
  });
}

async function answerTo(call: Call, rpcs: RpcTable): Promise<TopAnswer> {
  const ask = async <T>(method: { path: string; decodeResponse: (bytes: Uint8Array) => T }) => {
    const bytes = await callUnary(rpcs.get(method.path) as UnaryRpc, emptyBytes, call);
    return { ...method.decodeResponse(bytes), header: undefined };
  };
  try {
    const { Traffic, Space, Quotas } = methods.Top;
    const [traffic, space] = [await ask(Traffic), await ask(Space)];
    return { kind: 'top', traffic, space, quotas: (await ask(Quotas)).quotas };
  } catch (error) {
    const needsRoot = isEtcdError(error, 'PermissionDenied', 'UserEmpty', 'InvalidAuthToken');
    const advice = 'Only a user with the root role may see this. Log out, and log in as one.';
    return { kind: 'refused', reason: needsRoot ? advice : statusOf(error).message };
  }
}
