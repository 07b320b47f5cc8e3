import { setTimeout as sleep } from 'node:timers/promises';
import { MemberClient } from '../../../src/operator/member-client/member-client.ts';
import type { ObserveResponse } from '../../../src/proto/generated/etcdtspb.ts';

/** Asks a member for a new report after each pause. An open stream would tell only of changes. */
export function pollReports(
  url: string,
  pauseMs: number,
  onReport: (report: ObserveResponse) => void,
): Disposable {
  const client = new MemberClient(url);
  const stopped = new AbortController();
  const poll = async (): Promise<void> => {
    while (!stopped.signal.aborted) {
      const first = Promise.withResolvers<ObserveResponse | undefined>();
      const cancel = client.observe(first.resolve, () => first.resolve(undefined));
      const report = await first.promise;
      cancel();
      if (report !== undefined) onReport(report);
      await sleep(pauseMs);
    }
  };
  void poll();
  return {
    [Symbol.dispose]() {
      stopped.abort();
      client.close();
    },
  };
}
