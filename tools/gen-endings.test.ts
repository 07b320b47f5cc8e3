import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type EndingReason, endingRows } from '../src/etcd/telemetry/calls/ending-reasons.ts';
import { endingsPage, endingsPagePath } from './gen-endings.ts';

const http2 = 'src/etcd/transport/http2/near-limits.test.ts';
const sockets = 'src/etcd/transport/near-limits.test.ts';
const api = 'src/etcd/api/near-limits.test.ts';
const link = 'src/etcd/consensus/peer/peer-link.test.ts';
const attacks = 'src/etcd/transport/http2/attacks.test.ts';

/**
 * For each reason, the test with the well-behaved client that comes closest to it: its file, and a
 * part of its name. A reason without a test does not compile.
 */
const closest: Record<EndingReason, readonly [file: string, name: string]> = {
  'connection-limit': [sockets, 'a slow probe is still served'],
  'connection-displaced': [sockets, 'less than four times the connections'],
  'memory-exhausted': [sockets, 'may fill the memory for responses'],
  'silent-connection': [sockets, 'may wait for almost five minutes'],
  'idle-connection': [api, 'may be idle for five minutes'],
  'wrong-protocol': [sockets, 'begins like the preface of HTTP/2'],
  'tls-refused': ['src/etcd/transport/tls/tls-acceptor.test.ts', 'may begin its handshake late'],
  'ca-removed': [
    'test/integration/data/withdrawn-credentials.test.ts',
    'while ctl and a stream go on',
  ],
  'protocol-error': [http2, 'may fill the window of a paused stream'],
  'frame-flood': [http2, 'may tune its windows every second'],
  'too-many-resets': [attacks, 'whose calls have timed out meanwhile'],
  'too-many-pings': [http2, 'may ping at the shortest interval'],
  'ping-unanswered': [attacks, 'is pinged after two hours'],
  'host-vanished': [sockets, 'is not taken for a vanished host'],
  'responses-unread': [http2, 'reads a little every four minutes'],
  'late-body': [api, 'may send the rest of its request'],
  draining: [http2, 'served during a drain and a stop'],
  unhealthy: ['test/faults/outage.test.ts', 'an election dismisses no client'],
  stopping: [http2, 'served during a drain and a stop'],
  'too-many-streams': [http2, 'the announced number of streams open'],
  'too-much-open': ['src/etcd/scheduling/memory-account.test.ts', 'the others of its host are not'],
  'too-many-requests': ['src/etcd/consensus/proposals.test.ts', 'beyond the count or byte limit'],
  'request-too-large': [http2, 'exactly the largest size'],
  'request-memory': [http2, '64 MiB of requests under way'],
  'response-too-large': [
    'src/etcd/member/response-memory-guard.test.ts',
    'only if a collection does not make room',
  ],
  'response-dropped': [http2, '4 MiB of responses to writes unread'],
  'response-stalled': [attacks, 'only if it is not read while other work waits'],
  'request-timeout': ['src/etcd/consensus/proposals.test.ts', 'a request times out'],
  'no-leader': ['src/etcd/api/grpc/rpcs.test.ts', 'ends after three checks without one'],
  'loading-snapshot': [api, 'ends within the request timeout'],
  'auth-enabled': [api, 'predates authentication'],
  'user-deleted': [api, 'outlasts a new password'],
  'password-changed': ['src/etcd/api/grpc/watch-rights.test.ts', 'a new password ends'],
  'watch-denied': ['src/etcd/api/grpc/watch-rights.test.ts', 'moves to another role'],
  'watch-compacted': [
    'src/etcd/state/watch/compaction-hold.test.ts',
    'gets its events although they are compacted',
  ],
  'watch-replies-unread': [api, 'may leave the most replies unread'],
  'peer-read-timeout': [link, 'brings a byte now and then stays'],
  'peer-write-timeout': [
    'src/etcd/consensus/peer/stream-writer.test.ts',
    'a backlog of a minute stays open',
  ],
  'peer-no-answer': [link, 'gets the time that a slow link needs'],
  'peer-snapshot-stalled': [link, 'gets minutes to store it'],
  'peer-malformed': ['src/etcd/consensus/peer/streams.test.ts', 'a captured msgapp stream decodes'],
  'peer-replaced': [link, 'a malformed stream and a replaced one'],
  'peer-idle': [link, 'closes its idle connection before'],
  'peer-removed': [link, 'keeps its streams while another is removed'],
};

const root = join(import.meta.dirname, '..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

test('the manual has a row for every reason (npm run gen)', () => {
  const page = readFileSync(endingsPagePath, 'utf8');
  assert.equal(page, endingsPage());
  assert.deepEqual(page.match(/(?<=^\| `)[\w-]+/gm), Object.keys(endingRows));
});

test('every reason has its test', () => {
  for (const [reason, [file, name]] of Object.entries(closest)) {
    const names = read(file).match(/^ *test\(.*/gm) ?? [];
    assert.ok(
      names.some((line) => line.includes(name)),
      `${reason}: ${file} has no test "${name}"`,
    );
  }
});

test('the server uses every reason', () => {
  const source = globSync('src/etcd/**/*.ts', { cwd: root })
    .filter((path) => !/\.test\.ts$|ending-reasons|generated/.test(path))
    .map(read)
    .join('');
  assert.deepEqual(
    Object.keys(endingRows).filter((reason) => !source.includes(`'${reason}'`)),
    [],
  );
});
