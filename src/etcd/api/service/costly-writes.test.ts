import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RpcMember } from '../../../../test/support/member/rpc-member.ts';
import { emptyBytes, utf8Bytes, utf8Text } from '../../../base/bytes.ts';
import { methods } from '../../../proto/generated/descriptors.ts';
import type { Caller } from '../../consensus/caller.ts';
import type { Answer } from '../../consensus/consensus.ts';

test('large writes enter the log a few at a time and fairly; small ones never queue', async () => {
  const member = new RpcMember({ flags: ['--quota-backend-bytes=1000000000'] });
  const entered: string[] = [];
  const callers: Caller<Answer>[] = [];
  member.consensus.proposeFor = ({ put }, caller) => {
    entered.push(utf8Text(put?.key ?? emptyBytes));
    callers.push(caller);
  };
  const write = (host: string, bytes: number): Promise<unknown> =>
    member
      .ask(
        methods.KV.Put,
        { key: utf8Bytes(host), value: new Uint8Array(bytes) },
        { ':address': `${host}:1` },
      )
      .catch(String);
  const flood = Array.from({ length: 20 }, () => write('f', 2 ** 20));
  void write('b', 2 ** 20);
  void write('s', 100);
  assert.equal(entered.join(''), 'ffffs');
  for (const caller of callers.slice(0, 2)) caller.answered({ body: emptyBytes, revision: 2 });
  await member.elapse(7_000);
  assert.equal(entered.join(''), 'ffffsfb');
  assert.equal(await flood.at(-1), 'Error: 14 etcdserver: request timed out');
  assert.equal(member.machine.state.store.sharing.memory.heldBytes, 0);
});
