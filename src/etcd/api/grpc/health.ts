import { Code, StatusError } from '../../../proto/errors.ts';
import {
  encodeHealthCheckResponse,
  encodeHealthListResponse,
  type HealthCheckRequest,
  HealthCheckResponse_ServingStatus as Status,
} from '../../../proto/generated/healthpb.ts';
import type { Call, RpcStream } from '../../transport/rpc.ts';
import type { ServingStatus } from '../service/serving-status.ts';

/** The only service name that etcd knows; it stands for the whole server. */
const wholeServer = '';

/**
 * gRPC's health protocol reports only whether the member accepts calls. `/readyz` reports whether
 * it also has a leader and can write.
 */
export function checkHealth({ service }: HealthCheckRequest, serving: ServingStatus): Uint8Array {
  if (service !== wholeServer) throw new StatusError(Code.notFound, 'unknown service');
  return encodeHealthCheckResponse({ status: statusOf(serving) });
}

export function listHealth(serving: ServingStatus): Uint8Array {
  const value = { status: statusOf(serving) };
  return encodeHealthListResponse({ statuses: [{ key: wholeServer, value }] });
}

export function watchHealth(
  { service }: HealthCheckRequest,
  call: Call,
  stream: RpcStream,
  serving: ServingStatus,
): void {
  const send = (status: Status): void => void stream.write(encodeHealthCheckResponse({ status }));
  if (service !== wholeServer) return send(Status.SERVICE_UNKNOWN);
  send(statusOf(serving));
  const stop = serving.onChange(() => send(statusOf(serving)));
  call.signal.addEventListener('abort', stop, { once: true });
}

function statusOf(serving: ServingStatus): Status {
  return serving.isServing ? Status.SERVING : Status.NOT_SERVING;
}
