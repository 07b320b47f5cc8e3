import { exitCodes, Failure } from '../../command-support/failure.ts';
import type { CommandBody } from '../../command-support/session/command.ts';
import { methods } from '../../proto/generated/descriptors.ts';
import { clusterFlag, elapsedText, targetEndpoints } from './endpoint-commands.ts';

export const defrag: CommandBody = {
  details: `Returns the space freed in a member's database to the disk. A Go etcd member stops
serving meanwhile, so defragment one member at a time.`,
  flags: [clusterFlag],
  async run({ flags, session }) {
    let failures = 0;
    for (const endpoint of await targetEndpoints(session, flags)) {
      const connection = await session.connect([endpoint]);
      const startedAt = performance.now();
      try {
        await connection.call(methods.Maintenance.Defragment, {}, session.deadlineFromNow());
        const took = elapsedText(startedAt);
        session.output.lines([`Finished defragmenting etcd member[${endpoint}]. took ${took}`]);
      } catch (error) {
        failures += 1;
        const why = `took ${elapsedText(startedAt)}. (${(error as Error).message})`;
        session.output.complaint(`Failed to defragment etcd member[${endpoint}]. ${why}`);
      } finally {
        connection.close();
      }
    }
    if (failures > 0) throw new Failure(exitCodes.error, `${failures} failed`, false);
  },
};
