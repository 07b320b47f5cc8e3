import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Session } from '../session/session.ts';
import { lagOf } from './cluster-view.ts';
import { inspectCluster } from './inspect-cluster.ts';

/** Three members with auth on. A member applies the others' logins only when a read forces it. */
async function lagsOf(stuckId?: bigint): Promise<readonly (number | undefined)[]> {
  const members = [1n, 2n, 3n].map((ID) => ({ ID, name: `m${ID}`, clientURLs: [`${ID}`] }));
  let committed = 100;
  let open = 0;
  const connect = ([endpoint = '']: readonly string[]) => {
    const memberId = BigInt(endpoint);
    committed += 1;
    open += 1;
    let raftAppliedIndex = memberId === stuckId ? 50 : committed;
    let isClosed = false;
    return {
      call({ path }: { readonly path: string }) {
        assert.ok(!isClosed);
        if (path.endsWith('/Range')) {
          if (memberId === stuckId) return Promise.reject(new Error('timed out'));
          raftAppliedIndex = committed;
        }
        return Promise.resolve({ header: { memberId }, raftAppliedIndex, members, alarms: [] });
      },
      close() {
        if (!isClosed) open -= 1;
        isClosed = true;
      },
    };
  };
  const settings = () => ({ endpoints: ['1'], login: { user: 'root', password: 'secret' } });
  const view = await inspectCluster({ connect, settings } as unknown as Session, ['1']);
  assert.equal(open, 0, 'every connection is closed');
  return view.members.map((member) => lagOf(view, member)?.entries);
}

test("the command's own logins do not make a healthy member appear to lag", async () => {
  assert.deepEqual(await lagsOf(), [0, 0, 0]);
});

test('a member that really lags is still reported', async () => {
  assert.deepEqual(await lagsOf(2n), [0, 53, 0]);
});
