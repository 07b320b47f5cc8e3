// The application of test/clients/go/application on npm's etcd3.
//   node application.cjs SECRET NAME WATCHED LEASE_SECONDS
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { ConsecutiveBreaker, circuitBreaker, ExponentialBackoff, handleWhen } = require('cockatiel');
const { Etcd3, isRecoverableError } = require('etcd3');

function connect(secret) {
  const read = (key) => readFileSync(`${secret}/${key}`);
  return new Etcd3({
    hosts: String(read('endpoints')),
    credentials: {
      rootCertificate: read('ca.crt'),
      certChain: read('tls.crt'),
      privateKey: read('tls.key'),
    },
    grpcOptions: {
      'grpc.keepalive_time_ms': 10_000,
      'grpc.keepalive_timeout_ms': 3_000,
      'grpc.max_reconnect_backoff_ms': 2_000,
    },
    faultHandling: {
      host: () =>
        circuitBreaker(handleWhen(isRecoverableError), {
          halfOpenAfter: 1_000,
          breaker: new ConsecutiveBreaker(3),
        }),
      watchBackoff: new ExponentialBackoff({ maxDelay: 2_000 }),
    },
    defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + 5_000 }),
  });
}

function note(kind, fields) {
  console.log(JSON.stringify({ kind, atMs: Date.now(), ...fields }));
}

async function run(secret, name, watched, ttl) {
  const client = connect(secret);
  const watcher = await client.watch().key(watched).create();
  watcher.on('put', ({ version }) => note('event', { version: Number(version) }));
  const lease = client.lease(Number(ttl));
  lease.on('keepaliveSucceeded', () => note('locked')).on('lost', () => note('lock-lost'));
  await lease.put(`/app/locks/${name}`).value('');
  for (;;) {
    try {
      const { header } = await client.put(`/app/data/${name}`).value('value');
      note('wrote', { writer: 0, member: BigInt(header.member_id).toString(16) });
    } catch (error) {
      note('failed', { error: `put: ${error.message}` });
    }
    await sleep(20);
  }
}

// A rejection ends the process with an error.
void run(...process.argv.slice(2));
