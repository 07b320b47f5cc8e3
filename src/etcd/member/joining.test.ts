import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../test/support/manual-clock.ts';
import { silentLog } from '../../base/log.ts';
import { advanceElectionTicks, type Participant, publish } from './joining.ts';

test('a member that is alone stands for election until raft lets it lead', async () => {
  const clock = new ManualClock();
  let campaigns = 0;
  const loop = {
    status: () => ({ leader: campaigns >= 3 ? 1n : 0n }),
    // The first two are refused: the log's own configuration is not applied yet.
    campaign: () => {
      campaigns += 1;
    },
  };
  const member = {
    config: { electionTimeoutTicks: 10 },
    replicatedLog: { loop, members: () => [{ id: 1n }] },
    isStopping: false,
    clock,
    log: silentLog,
  } as unknown as Participant;
  let isOver = false;
  const led = advanceElectionTicks(member).then(() => {
    isOver = true;
  });
  for (let i = 0; i < 10 && !isOver; i += 1) {
    clock.advance(5);
    await turns(2);
  }
  await led;
  assert.equal(campaigns, 3);
});

test('a member whose attributes arrive inside a snapshot does not wait for its proposal', async () => {
  let self = { id: 1n, name: '', clientUrls: [] as string[] };
  const propose = async (_: unknown, signal = new AbortController().signal): Promise<never> => {
    await once(signal, 'abort');
    throw new Error('canceled');
  };
  const parts = { loop: { memberId: 1n, propose }, members: () => [self] };
  const replicatedLog = Object.assign(new EventEmitter(), parts);
  const config = { name: 'a', advertiseClientUrls: ['http://a:2379'] };
  const member = { config, replicatedLog, clock: new ManualClock(), log: silentLog };
  const isOver = async (): Promise<boolean> =>
    await Promise.race([published.then(() => true), turns(2).then(() => false)]);
  const published = publish(member as unknown as Participant);
  replicatedLog.emit('peersUpdated');
  assert.equal(await isOver(), false, 'this snapshot is older than the proposal');
  self = { id: 1n, name: 'a', clientUrls: ['http://a:2379'] };
  replicatedLog.emit('peersUpdated');
  assert.equal(await isOver(), true);
});
