/**
 * Checks the stand-ins against real members: the operator watches five clusters of each kind in
 * turn, and then none. FLEET_REST_SECONDS is the length of each measurement.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Fleet, realName, type StoredCluster, say, standInName } from './fleet.ts';
import { measureRest, perCluster, type Rest } from './rest.ts';

const COUNT = 5;

test('the operator treats stand-ins as it treats real members', async () => {
  await using fleet = await Fleet.start('stand-ins');
  const five = (name: (at: number) => string) => Array.from({ length: COUNT }, (_, at) => name(at));
  await fleet.startOperator('forming', fleet.chartLimitMib);
  await fleet.form([standInName(0), ...five(realName)]);
  await fleet.stopOperator();
  await fleet.growTo(2 * COUNT);

  const measure = async (kind: string, namespaces: readonly string[]): Promise<Rest> => {
    say(`${kind}:`);
    await fleet.startOperator(kind, fleet.chartLimitMib, [
      `--watch-namespace=${namespaces.join()}`,
    ]);
    await fleet.untilCalm();
    const rest = await measureRest(fleet);
    await fleet.stopOperator();
    return rest;
  };
  const real = await measure('real', five(realName));
  const standIn = await measure('stand-in', five(standInName));
  const none = await measure(
    'none',
    five((at) => `empty-${at}`),
  );
  say(`a real cluster costs ${perCluster(real, none, COUNT)}`);
  say(`a cluster of stand-ins costs ${perCluster(standIn, none, COUNT)}`);

  assert.deepEqual([...real.needlessWrites, ...standIn.needlessWrites], []);
  assert.deepEqual([...fleet.standIns.unanswered], []);
  const gistOf = ({ status }: StoredCluster) => ({
    fields: Object.keys(status ?? {}),
    // A real member reports this machine's disk if it is slow.
    conditions: status?.conditions.map(({ type, status, reason }) =>
      type === 'StorageHealthy' ? type : [type, status, reason],
    ),
    members: status?.members.map((one) => [Object.keys(one), one.state, one.version]),
  });
  const expected = gistOf(fleet.clusters.get(realName(0), 'main') ?? {});
  for (const cluster of fleet.all) assert.deepEqual(gistOf(cluster), expected);
});
