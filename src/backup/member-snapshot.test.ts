import assert from 'node:assert/strict';
import { test } from 'node:test';
import { freePort } from '../../test/support/network/ports.ts';
import type { MemberView } from '../ctl/cluster-view.ts';
import { FlagValues } from '../ctl/flag-values.ts';
import { globalFlags } from '../ctl/global-flags.ts';
import { processInput } from '../ctl/input.ts';
import { processOutput } from '../ctl/output.ts';
import { Session } from '../ctl/session.ts';
import { openSnapshot } from './member-snapshot.ts';

test('a member that died after it was chosen times out quickly', {
  timeout: 60_000,
}, async () => {
  const surroundings = { environment: {}, output: processOutput, input: processInput };
  const session = new Session(new FlagValues(globalFlags), surroundings);
  const endpoint = `http://127.0.0.1:${await freePort()}`;
  const dead = { name: 'dead', endpoint } as MemberView;
  const stop = new AbortController().signal;
  await assert.rejects(openSnapshot(session, dead, stop), /deadline exceeded/);
  session.close();
});
