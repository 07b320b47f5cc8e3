import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jsonLog } from '../base/log.ts';
import { inPass, withPassFields } from './pass-log.ts';

test('the lines of passes that overlap carry each their own id, also from a child log', async () => {
  const lines: { msg: string; pass?: string }[] = [];
  const log = withPassFields(jsonLog('info', { write: (line) => lines.push(JSON.parse(line)) }));
  const pass = async (name: string): Promise<void> => {
    log.info(name);
    await Promise.resolve();
    log.child('events').warn(name);
  };
  await Promise.all(['a', 'b'].map((name) => inPass(() => pass(name))));
  log.info('outside');
  const ids = (name: string) => [
    ...new Set(lines.filter(({ msg }) => msg === name).map((one) => one.pass)),
  ];
  assert.deepEqual(
    [lines.length, ids('a').length, ids('b').length, ids('outside')],
    [5, 1, 1, [undefined]],
  );
  assert.notEqual(ids('a')[0], ids('b')[0]);
});
