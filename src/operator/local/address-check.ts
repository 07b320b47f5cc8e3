import { canListen, describeProcess, maybeClusterAt, maybeListener } from './port-holder.ts';
import { maybeRunningProcess } from './process-record.ts';

/** Where a member is going to listen. */
export type MemberPlace = {
  readonly memberName: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** If undefined, probes use the client URL. */
  readonly probesUrl?: string | undefined;
  /** Records the member's process from an earlier run, which will release its ports first. */
  readonly recordFile: string;
};

/**
 * Describes any other process on the members' ports; undefined if all are free. This runs before
 * any start, because the addresses could otherwise lead to an unrelated etcd.
 */
export async function addressConflict(places: readonly MemberPlace[]): Promise<string | undefined> {
  for (const place of places) {
    const leftover = maybeRunningProcess(place.recordFile);
    for (const url of [place.clientUrl, place.peerUrl, place.probesUrl]) {
      if (url === undefined) continue;
      const { hostname, port } = new URL(url);
      if (await canListen(hostname, Number(port))) continue;
      const pid = maybeListener(Number(port));
      if (leftover !== undefined && (pid === undefined || pid === leftover)) continue;
      return `port ${port}, which ${place.memberName} needs, is in use${await byWhom(url, pid)}`;
    }
  }
  return undefined;
}

async function byWhom(url: string, pid: number | undefined): Promise<string> {
  const clusterId = await maybeClusterAt(url);
  const process = pid === undefined ? '' : ` by process ${pid} (${describeProcess(pid)})`;
  return clusterId === undefined
    ? process
    : `${process}, an etcd of cluster ${clusterId.toString(16)}`;
}
