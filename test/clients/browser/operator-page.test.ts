/** The page of an operator process that runs against a fake API server. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { OperatorState } from '../../../src/base/page/operator-state.ts';
import { resources } from '../../../src/operator/kubernetes-client/resources.ts';
import { freePort } from '../../support/network/ports.ts';
import { serveApi } from '../../support/operator/fake-api-http.ts';
import { FakeApiServer } from '../../support/operator/fake-api-server.ts';
import { etcdTs } from '../../support/processes/launcher.ts';
import { RunningCommand } from '../../support/processes/running-command.ts';
import { until } from '../../support/until.ts';
import { Chromium, findChromium, noChromium } from './chromium.ts';

test("the operator's page lists only clusters in watched namespaces", async (t) => {
  const api = new FakeApiServer();
  for (const namespace of ['db', 'elsewhere']) {
    api.store(resources.etcdCluster, {
      metadata: { namespace, name: 'main' },
      spec: { size: 3 },
    });
  }
  await using served = await serveApi(api);
  const folder = mkdtempSync(join(tmpdir(), 'etcd-ts-operator-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const kubeconfig = join(folder, 'kubeconfig');
  writeFileSync(kubeconfig, served.kubeconfig);
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ['--default-image=example.invalid/etcd-ts:1', '--watch-namespace=db'];
  await using operator = new RunningCommand(
    etcdTs,
    ['operator', `--kubeconfig=${kubeconfig}`, `--metrics-address=${address}`, ...flags],
    { env: {} },
  );
  const picture = await until('the cluster is looked after', async () => {
    const answer = await fetch(`http://${address}/page.json`);
    const told = (await answer.json()) as OperatorState;
    return told.clusters.length > 0 && told;
  });
  assert.deepEqual(
    picture.clusters.map(({ namespace, name }) => `${namespace}/${name}`),
    ['db/main'],
  );
  assert.doesNotMatch(JSON.stringify(picture), /elsewhere/);
  assert.equal((await fetch(`http://${address}/`)).status, 404, 'for programs as before');
  await t.test('also in a browser', async (inBrowser) => {
    const program = findChromium();
    if (program === undefined) return inBrowser.skip(noChromium);
    await using browser = new Chromium(program);
    const view = { width: 360, height: 800, scheme: 'dark' } as const;
    const page = await browser.open(`http://${address}/`, view);
    await page.says('db/main');
    assert.deepEqual(page.errors, []);
  });
  assert.equal(await operator.stop(), 0, operator.output);
});
