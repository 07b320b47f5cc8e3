/**
 * Asks the members which clients are connected. The EtcdCluster's status is not enough, because it
 * lists only the clients that a pending change would cut off.
 */

import type { ClientSummary } from '../base/reports/client-summary.ts';
import type { ReportedClients } from '../operator/core/reported-clients.ts';
import { methods } from '../proto/generated/descriptors.ts';
import type { ObserveResponse } from '../proto/generated/etcdtspb.ts';
import type { Cluster } from './cluster.ts';
import type { CommandContext } from './command.ts';
import { connectionTo, connectToMembers, type Members } from './members.ts';

const LIMIT_MS = 10_000;

/** Rejects if the pods or the credentials cannot be read. */
export async function readClients(
  call: CommandContext,
  cluster: Cluster,
): Promise<ReportedClients> {
  const members = await connectToMembers(call, cluster);
  const reports = await Promise.all(
    cluster.status.members.map(async ({ name }) => {
      const url = members.running.find((one) => one.name === name)?.url;
      return { name, summary: url === undefined ? undefined : await summaryAt(call, members, url) };
    }),
  );
  return {
    summaries: reports.flatMap(({ summary }) => summary ?? []),
    unknown: reports.flatMap(({ name, summary }) => (summary ? [] : name)),
  };
}

async function summaryAt(
  { clock }: CommandContext,
  members: Members,
  url: string,
): Promise<ClientSummary | undefined> {
  const connection = connectionTo(members, [url], LIMIT_MS);
  try {
    await connection.login();
    const deadline = clock.wallMs() + LIMIT_MS;
    const stream = await connection.serverStream(methods.Failover.Observe, {}, deadline);
    const report = await new Promise<ObserveResponse | undefined>((resolve, reject) => {
      stream
        .on('error', reject)
        .once('data', resolve)
        .once('end', () => resolve(undefined));
    });
    stream.cancel();
    return report?.clients;
  } catch {
    return undefined;
  } finally {
    connection.close();
  }
}
