import { encodeRangeRequest } from '../../../src/proto/generated/etcdserverpb.ts';
import { keyAt, rangePath } from '../keyspace.ts';
import { answerBytes, runH2load } from '../load/h2load.ts';
import { crowd, type Shape } from '../load/unary-load.ts';
import { measureLoad } from '../measure.ts';
import { atLeast, loaded, loadedKeys, type Scenario } from '../scenario.ts';

/** Every answer must be as long as one that another client has decoded and checked. */
function reading(keys: number, shape: Shape, isSecured = false): Scenario['run'] {
  const request = keys === 1 ? { key: keyAt(4_711) } : { key: keyAt(0), rangeEnd: keyAt(keys) };
  const message = encodeRangeRequest(request);
  return async (target, scale) => {
    const { kvs } = await target.client.range(request);
    if (kvs.length !== keys) throw new Error(`${kvs.length} keys instead of ${keys}`);
    const bytes = await answerBytes(target.endpoint, rangePath, message);
    const endpoint = isSecured ? target.securedEndpoint : target.endpoint;
    return await measureLoad(target, scale, shape, (n) =>
      runH2load(target, endpoint, shape, n, { path: rangePath, message, answerBytes: bytes }),
    );
  };
}

const common = { table: 'ceiling', server: loaded } as const;

export const rangeScenarios: readonly Scenario[] = [
  {
    name: 'range-linearizable',
    title: 'Range of one key, 50×20',
    ...common,
    goals: [atLeast(4), { figure: 'cpuMicros', max: 0.25 }],
    run: reading(1, crowd),
  },
  {
    name: 'tls-range-linearizable',
    title: 'The same over TLS',
    ...common,
    run: reading(1, crowd, true),
  },
  {
    name: 'range-10000',
    title: 'Range of 10,000 cached keys, 4×2',
    ...common,
    goals: [atLeast(3)],
    run: reading(loadedKeys, { connections: 4, streams: 2 }),
  },
];
