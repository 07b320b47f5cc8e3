import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ProcessCluster } from '../../support/processes/process-cluster.ts';
import { until } from '../../support/until.ts';
import { Chromium, findChromium, noChromium, type View } from './chromium.ts';

const program = findChromium();
const views: readonly View[] = [360, 1280].flatMap((width) =>
  (['light', 'dark'] as const).map((scheme) => ({ width, height: 800, scheme })),
);

test('the page shows three members, and says when one is dead', async (t) => {
  if (program === undefined) return t.skip(noChromium);
  const cluster = await ProcessCluster.start({ size: 3 });
  t.after(() => cluster.close());
  await using browser = new Chromium(program);
  const [first, , last] = cluster.members;
  const pages = [];
  for (const view of views) pages.push(await browser.open(`${first?.clientUrl}/`, view));
  for (const page of pages) {
    await page.says('All 3 members answer');
    for (const { name } of cluster.members) await page.says(name);
    const isWider = 'document.documentElement.scrollWidth > document.documentElement.clientWidth';
    assert.equal(await page.value(isWider), false, 'nothing is cut off or scrolls sideways');
  }
  await last?.kill('SIGKILL');
  for (const page of pages) {
    await page.says(`${last?.name} does not answer`);
    await page.says(`${last?.name} stopped answering`);
    assert.deepEqual(page.errors, []);
    for (const url of page.requests) {
      assert.ok(url.startsWith(`${first?.clientUrl}/`) || url.startsWith('data:'), url);
    }
  }
});

test('the page asks who uses the member only when unfolded, and shows keys as text', async (t) => {
  if (program === undefined) return t.skip(noChromium);
  const cluster = await ProcessCluster.start({ size: 1 });
  t.after(() => cluster.close());
  await cluster.client(cluster.member(0)).put('<img src=x>\u202e/k', 'SECRET');
  await using browser = new Chromium(program);
  const page = await browser.open(cluster.member(0).clientUrl, views[0] as View);
  await page.says('Who uses this member');
  assert.ok(!page.requests.some((url) => url.endsWith('top.json')));
  await page.value(`document.querySelector('summary').click()`);
  await page.says('<img src=x>\\u202e/k');
  assert.doesNotMatch(await page.value(`document.querySelector('main').innerHTML`), /<img|SECRET/);
  assert.equal(await page.value('document.documentElement.scrollWidth'), 360);
  assert.deepEqual(page.errors, []);
});

test('a table keeps the focus and a selection while its figures change', async (t) => {
  if (program === undefined) return t.skip(noChromium);
  const cluster = await ProcessCluster.start({ size: 1 });
  t.after(() => cluster.close());
  const client = cluster.client(cluster.member(0));
  await using browser = new Chromium(program);
  const page = await browser.open(cluster.member(0).clientUrl, views[0] as View);
  await page.says('Who uses this member');
  await page.value(`document.querySelector('summary').click()`);
  await page.says('Most written keys');
  const table = `document.querySelector('[aria-label="Most written keys"]')`;
  await page.value(
    `${table}.focus(); getSelection().selectAllChildren(${table}.querySelector('th'))`,
  );
  await client.put('/written-later', '');
  await until('the table has the key', () =>
    page.value(`${table}.textContent.includes('/written-later')`),
  );
  assert.equal(await page.value(`document.activeElement === ${table}`), true);
  assert.equal(await page.value('String(getSelection())'), 'Most written keys');
});
