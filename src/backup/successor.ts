import { describeHistory } from '../base/reports/history-summary.ts';
import { badArguments } from '../command-support/failure.ts';
import type { Call, Command } from '../command-support/session/command.ts';
import { cloudFlags } from './cloud/clouds.ts';
import { readCatalog } from './history/catalog.ts';
import { summaryOf } from './history/coverage.ts';
import { successorOf } from './history/successor.ts';
import { resultFileFlag, writeResult } from './restore/member-start.ts';
import { givenClusterId } from './restore/wanted-flags.ts';
import { destinationOf } from './work/location.ts';
import { doWork } from './work/work.ts';

export const successor: Command = {
  name: 'successor',
  usage: '<destination>',
  about: "Says whether a later history has continued a stopped cluster's data",
  details: `Before old data directories are started again, this shows whether a rebuild has gone on
from their data. "etcd-ts db identify DIR" shows the cluster's id and revision:

  etcd-ts backup successor /backups/main/ --cluster-id=cdf818194e3a8c32 --revision=8812

It reads only metadata, so it needs no private key.`,
  flags: [
    { name: 'cluster-id', type: 'text', about: "The cluster's id, in hexadecimal" },
    { name: 'revision', type: 'integer', about: 'The last revision that its members have' },
    resultFileFlag,
    ...cloudFlags,
  ],
  run: runSuccessor,
};

async function runSuccessor(call: Call): Promise<void> {
  const [clusterId, revision] = [givenClusterId(call.flags), call.flags.number('revision')];
  if (clusterId === undefined || revision < 1)
    throw badArguments('say --cluster-id and --revision');
  const { store } = await destinationOf(call);
  await doWork(call, store, async ({ clock, site, print }) => {
    const { histories } = await readCatalog(store);
    const found = successorOf(histories, clusterId, revision);
    const summary = found && summaryOf(histories, found, { site, nowMs: clock.wallMs() });
    writeResult(call, { successor: summary });
    print(
      summary
        ? `continued by ${describeHistory(summary)}`
        : `no later history has all data of cluster ${clusterId} up to revision ${revision}`,
    );
  });
}
