import assert from 'node:assert/strict';
import { test } from 'node:test';
import { siteVariable } from '../base/reports/backup-site.ts';
import { userAgentVariable } from '../base/reports/client-summary.ts';
import { Redaction } from './redaction.ts';

test("a report keeps what the operator's own variables say, and hides a user's", () => {
  const redaction = new Redaction();
  const values = { [siteVariable]: 'db/main', [userAgentVariable]: 'agent', TOKEN: 'hunter2' };
  redaction.strip({ env: Object.entries(values).map(([name, value]) => ({ name, value })) });
  assert.equal(redaction.scrub('db/main agent hunter2'), 'db/main agent [redacted]');
});
