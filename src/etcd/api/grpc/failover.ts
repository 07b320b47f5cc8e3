import type { Call, RpcStream } from '../../transport/rpc.ts';
import type { FailoverService } from '../service/failover.ts';
import type { ResponseHeader } from './response-header.ts';

/**
 * Streams reports of the member's state. While the client is not reading, only the newest report is
 * kept, because only the current state matters. It is sent when the client reads again.
 */
export function serveObserve(
  stream: RpcStream,
  call: Call,
  header: ResponseHeader,
  failover: FailoverService,
): void {
  if (call.signal.aborted) return;
  let isFull = false;
  let missed: Uint8Array | undefined;
  const write = (report: Uint8Array): void => {
    if (isFull) {
      missed = report;
      return;
    }
    if (stream.write(report)) return;
    isFull = true;
    stream.drained().then(() => {
      isFull = false;
      const latest = missed;
      missed = undefined;
      if (latest !== undefined && !call.signal.aborted) write(latest);
    }, stop);
  };
  let stopObserving = (): void => {};
  const stop = (): void => stopObserving();
  call.signal.addEventListener('abort', stop, { once: true });
  stopObserving = failover.observe((answer) => write(header.prepend(answer)));
}
