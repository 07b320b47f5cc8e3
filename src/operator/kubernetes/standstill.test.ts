import assert from 'node:assert/strict';
import { test } from 'node:test';
import { turns } from '../../../test/support/manual-clock.ts';
import { FormedCluster } from '../../../test/support/operator/formed-cluster.ts';
import { until } from '../../../test/support/until.ts';
import { resources } from '../kubernetes-client/resources.ts';

/** Five missed heartbeats count as silence, and the operator's stall lasts longer than that. */
const etcdOptions = ['--heartbeat-interval=20', '--election-timeout=200'];

test('pending reports are read after a stall before a leader is declared dead', async () => {
  await using formed = await FormedCluster.start({ size: 3, etcdOptions });
  const { server, clock, etcd } = formed;

  const standStill = async (): Promise<void> => {
    clock.standStill(20_000);
    // Wake the operator, as the first event after a stall does.
    server.label(
      resources.pod,
      { namespace: 'db', name: 'main-1-0' },
      { woken: String(clock.wallMs()) },
    );
    await turns();
  };
  etcd.speak(1, true);
  await turns();
  // The followers hear their leader again, which the operator has yet to read.
  etcd.speak(1);
  await standStill();
  // A leader that really is silent must still be detected.
  etcd.speak(2, true);
  await turns();
  await standStill();
  const forgotten = (): readonly string[] =>
    server.notes.flatMap(({ reason, note }) => (reason === 'LeaderForgotten' ? [note] : []));
  await until('a silent leader is forgotten', () => forgotten().length > 0);
  assert.match(forgotten().join(), /^leader main-0 \(1, term 2\) is dead: Silent/);
});
