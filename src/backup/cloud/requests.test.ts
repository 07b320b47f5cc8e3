import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../base/clock.ts';
import { errorText, isTemporary, withAttempts } from './requests.ts';

test('a request is made five times at most, and ends at once when it is stopped', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const ticking = setInterval(() => t.mock.timers.tick(10_000), 1);
  t.after(() => clearInterval(ticking));
  const send = t.mock.fn(() => Promise.reject(new Error('busy')));
  await assert.rejects(
    withAttempts(send, () => true),
    /busy/,
  );
  assert.equal(send.mock.callCount(), 5);

  const stopper = new AbortController();
  const silent = withAttempts(
    () => new Promise(() => {}),
    () => true,
    stopper.signal,
  );
  stopper.abort(new Error('stopped'));
  await assert.rejects(silent, /stopped/);
});

test('a broken connection is temporary, and a bad certificate is not', () => {
  assert.ok(isTemporary({ code: 'ECONNRESET' }, undefined));
  for (const code of ['ERR_TLS_CERT_ALTNAME_INVALID', 'UNABLE_TO_VERIFY_LEAF_SIGNATURE']) {
    assert.ok(!isTemporary({ code }, undefined));
  }
});

test('an error shows no query of a URL', () => {
  const error = new Error('request to https://host/o?upload_id=secret failed,\nreason: reset');
  assert.equal(errorText(error), 'request to https://host/o failed, reason: reset');
});

test('a throttled request is made eight times, and waits as asked for up to a minute', async (t) => {
  const { mock } = t.mock.method(systemClock, 'after', async () => {});
  for (const [asked, ms] of [
    ['40', 40_000],
    ['Fri, 01 Jan 2999 00:00:00 GMT', 60_000],
  ] as const) {
    mock.resetCalls();
    const response = { status: 429, headers: new Headers({ 'retry-after': asked }) };
    const send = () => Promise.reject(Object.assign(new Error('busy'), { response }));
    await assert.rejects(
      withAttempts(send, () => true),
      /busy/,
    );
    assert.deepEqual(
      mock.calls.map((call) => call.arguments[0]),
      Array(7).fill(ms),
    );
  }
});
