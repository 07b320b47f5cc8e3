import assert from 'node:assert/strict';
import { test } from 'node:test';
import { methods } from '../../src/proto/generated/descriptors.ts';
import { PlainConnection } from '../bench/bystander/plain-connection.ts';
import { missingPeers } from '../support/processes/peers.ts';
import { withCluster } from '../support/processes/process-cluster.ts';

const skip = missingPeers('etcdctl');

test('1,000 clients of one user log in at once, and none is refused', { skip }, (t) =>
  withCluster(t, { size: 3 }, async (cluster) => {
    await cluster.ctl('user', 'add', 'app:secret');
    await cluster.ctl('user', 'add', 'root', '--no-password');
    await cluster.ctl('auth', 'enable');
    using open = new DisposableStack();
    const clients: PlainConnection[] = [];
    while (clients.length < 1_000) {
      const client = new PlainConnection(cluster.member(0).endpoint);
      clients.push(open.adopt(client, () => client.close()));
      // Connects without a login, so the member has not seen the password yet.
      await client.call(methods.Cluster.MemberList, {}).catch(() => {});
    }

    const startMs = performance.now();
    const logins = await Promise.allSettled(
      clients.map((client) =>
        client.call(methods.Auth.Authenticate, { name: 'app', password: 'secret' }),
      ),
    );
    t.diagnostic(`the logins took ${Math.round(performance.now() - startMs)} ms`);
    const refusals = logins.flatMap((login) => ('reason' in login ? [String(login.reason)] : []));
    assert.deepEqual(new Set(refusals), new Set());
  }),
);
