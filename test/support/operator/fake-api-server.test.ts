import { test } from 'node:test';
import { apiServerClaims } from './api-server-contract.ts';
import { FakeApiServer } from './fake-api-server.ts';

for (const [claim, check] of Object.entries(apiServerClaims)) {
  test(claim, async () => {
    await check(new FakeApiServer(), 'contract');
  });
}
