/** The chart's notes look at other releases, which takes a real API server. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type LoneApiServer, startLoneApiServer } from '../../support/operator/lone-api-server.ts';
import { repositoryRoot } from '../../support/processes/peers.ts';

const chart = `'${join(repositoryRoot, 'charts/etcd-operator')}'`;

let server: LoneApiServer;
before(async () => {
  server = await startLoneApiServer();
  helm(`install first ${chart} -n one --create-namespace`);
});
after(() => server[Symbol.asyncDispose]());

function helm(words: string): string {
  const { url, token, caFile } = server;
  const access = `--kubeconfig=/dev/null --kube-apiserver=${url} --kube-token=${token} --kube-ca-file=${caFile}`;
  return server.shell(`helm ${access} ${words} | sed -n '/^NOTES:/,$p'`);
}

const secondNotes = () =>
  helm(`install second ${chart} -n two --dry-run=server --set 'watchNamespaces={db}'`);

test('a second release says that the first acts too, and later that the CRDs have no owner', async () => {
  const lease = {
    metadata: { name: 'etcd-ts-operator-all-namespaces' },
    spec: { holderIdentity: 'one/first', renewTime: '9999-01-01T00:00:00.000000Z' },
  };
  const leases = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  assert.equal((await server.send('POST', leases, lease)).code, 201);
  assert.match(
    secondNotes(),
    /one\/first, which watches all.*BOTH WILL ACT.*upgraded with the release first/s,
  );

  helm('uninstall first -n one');
  await server.send('DELETE', `${leases}/${lease.metadata.name}`);
  const notes = secondNotes();
  assert.match(notes, /release first in namespace one, which is gone.*kubectl apply/s);
  assert.doesNotMatch(notes, /BOTH/);
});
