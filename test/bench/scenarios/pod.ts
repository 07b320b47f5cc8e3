/** What three of the operator's pods cost when they have next to nothing to do. */
import { setTimeout } from 'node:timers/promises';
import { putSteadily } from '../load/steady-puts.ts';
import { measureUse } from '../measure.ts';
import type { Scenario, ServerSpec } from '../scenario.ts';

/** A pair measures for as long as this many loads of other rows. */
const loads = { settling: 30, idle: 7.5, writing: 5 };

const server: ServerSpec = {
  members: 3,
  isPod: true,
  // The collections that return the start's memory are over by then.
  fill: (_, scale) => setTimeout(loads.settling * scale.seconds * 1_000),
};

export const podScenarios: readonly Scenario[] = [
  {
    name: 'idle',
    title: 'Three idle members',
    table: 'rest',
    server,
    isSimultaneous: true,
    goals: [{ figure: 'millicores', max: 0.8 }],
    run: (target, scale) => measureUse(target, () => setTimeout(loads.idle * scale.seconds * 1e3)),
  },
  {
    name: 'steady-one-put',
    title: 'Three members: one put a second',
    table: 'steady',
    server,
    isSimultaneous: true,
    run: async (target, scale) => {
      const client = target.mutualClient(await target.leader());
      await client.put('connects', '');
      const seconds = loads.writing * scale.seconds;
      return await measureUse(target, () => putSteadily(client, 1, seconds)).finally(() =>
        client.close(),
      );
    },
  },
];
