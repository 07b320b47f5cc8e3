import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { ManualClock, turns } from '../../../../test/support/manual-clock.ts';
import { EtcdError, OutageError } from '../../../proto/errors.ts';
import { inheritAddresses } from '../socket-addresses.ts';
import { ClientDiversion } from './client-diversion.ts';

const renewal = '/etcdserverpb.Lease/LeaseKeepAlive';
const put = '/etcdserverpb.KV/Put';
const refusal = new OutageError('it has no leader', 'refused');

test('only a refusal holds connections, only of its host, and for at most a second', async () => {
  const clock = new ManualClock();
  const diversion = new ClientDiversion(clock);
  const dismissed: string[] = [];
  const connect = (remote: string): PassThrough => {
    const socket = new PassThrough();
    inheritAddresses(socket, { local: undefined, remote });
    diversion.accept(socket, () => dismissed.push(remote));
    return socket;
  };
  const pass = (ms: number) => {
    clock.advance(ms);
    return turns(1);
  };
  connect('[::1]:1');
  diversion.callFailed(new OutageError('it has no leader', 'ended'), renewal, '[::1]:1');
  diversion.callFailed(new EtcdError('NoLeader'), renewal, '[::1]:1');
  assert.deepEqual([dismissed, connect('[::1]:2').writableCorked], [[], 0]);

  diversion.callFailed(refusal, renewal, '[::1]:1');
  const held = connect('[::1]:3');
  connect('[::1]:9');
  diversion.callFailed(refusal, put, '[::1]:9');
  await pass(999);
  assert.deepEqual([held.writableCorked, connect('[::2]:1').writableCorked], [1, 0]);

  diversion.callFailed(refusal, renewal, '[::1]:2');
  await pass(1);
  assert.deepEqual([held.writableCorked, connect('[::1]:4').writableCorked], [0, 1]);
  await pass(1_000);
  assert.deepEqual(
    [dismissed, connect('[::1]:5').writableCorked],
    [['[::1]:1', '[::1]:9', '[::1]:2'], 0],
  );

  diversion.callFailed(refusal, put, '[::1]:5');
  const heldBriefly = connect('[::1]:6');
  await pass(399);
  assert.equal(heldBriefly.writableCorked, 1);
  await pass(1);
  assert.equal(heldBriefly.writableCorked, 0);
});
