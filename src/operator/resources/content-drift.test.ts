import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterOf } from '../../../test/support/operator/operator-fixtures.ts';
import { disruptionBudget } from '../features/membership/disruption-budget.ts';
import { clientService } from '../features/membership/services.ts';
import { driftOf } from './content-drift.ts';

const service = clientService(clusterOf({}));
/** The applied object with the API server's additions. */
const answered = {
  ...service,
  metadata: { ...service.metadata, uid: 'u', labels: { ...service.metadata?.labels, theirs: 'x' } },
  spec: {
    ...service.spec,
    clusterIP: '10.0.0.1',
    sessionAffinity: 'None',
    ports: [
      ...(service.spec?.ports ?? []).map((port) => ({ ...port, nodePort: 30_000 })),
      { port: 9 },
    ],
  },
};

test('fields added by the API server or other controllers are not drift', () => {
  assert.equal(driftOf(answered, service), undefined);
});

test('a changed, missing or widened field is named', () => {
  const spec = (change: object): object => ({ ...answered, spec: { ...answered.spec, ...change } });
  assert.equal(driftOf(spec({ type: 'NodePort' }), service), 'spec.type');
  assert.equal(driftOf(spec({ ports: [] }), service), 'spec.ports');
  const selector = { ...answered.spec.selector, more: 'x' };
  assert.equal(driftOf(spec({ selector }), service), 'spec.selector');
  const budget = disruptionBudget(clusterOf({ size: 3 }), 3);
  const weaker = { ...budget, spec: { ...budget.spec, minAvailable: 0 } };
  assert.equal(driftOf(weaker, budget), 'spec.minAvailable');
});
