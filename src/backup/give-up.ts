/**
 * `etcd-ts backup give-up` marks a history as not to be restored. A history is one unbroken
 * sequence of a cluster's revisions; a restore begins a new one.
 */

import { plural } from '../base/text/plural.ts';
import { badArguments } from '../command-support/failure.ts';
import type { Call, Command } from '../command-support/session/command.ts';
import { cloudFlags } from './cloud/clouds.ts';
import { readCatalog } from './history/catalog.ts';
import { historyText } from './history/coverage.ts';
import { familyOf } from './history/families.ts';
import { givenUpIn, givenUpName } from './history/given-up.ts';
import { currentOf } from './history/lines.ts';
import { historyIdIn } from './restore/wanted-flags.ts';
import { destinationOf } from './work/location.ts';
import { doWork, type Work } from './work/work.ts';

export const giveUp: Command = {
  name: 'give-up',
  usage: '<destination>',
  about: 'Records that a history is not to be restored; deletes nothing',
  details: `Resolves a fork, as after a drill or the return of a lost site:

  etcd-ts backup give-up /backups/main/ --history=0002ab3f

"restore" then passes over that history unless it is named, even if its cluster stores more.
No backup is removed, retention is unchanged, and --undo takes the decision back.`,
  flags: [
    { name: 'history', type: 'text', about: 'Ids as "list" shows them, separated by commas' },
    { name: 'undo', type: 'bool', about: 'Take the decision back' },
    ...cloudFlags,
  ],
  run: runGiveUp,
};

async function runGiveUp(call: Call): Promise<void> {
  const { flags } = call;
  if (!flags.isGiven('history')) throw badArguments('say --history=ID, as "list" shows them');
  const words = flags.text('history').split(',');
  const ids = words.map((word) => historyIdIn(word, 'history'));
  const { store } = await destinationOf(call);
  await doWork(call, store, (work) => recordDecision(work, ids, flags.isOn('undo')));
}

export async function recordDecision(
  { store, clock, site, print, say }: Work,
  ids: readonly string[],
  isUndone: boolean,
): Promise<void> {
  const { histories } = await readCatalog(store);
  const unknown = ids.find((id) => !histories.some((one) => one.id === id));
  if (unknown !== undefined) {
    const known = histories.filter(({ end }) => end > 0).map((one) => historyText(histories, one));
    const only = known.length > 0 ? ', only:' : '';
    throw badArguments(
      [`${store.location} has no history ${unknown}${only}`, ...known].join('\n  '),
    );
  }
  for (const id of ids) {
    if (isUndone) {
      const files = givenUpIn(await store.list()).filter(({ history }) => history === id);
      for (const { name } of files) await store.remove(name);
      print(`history ${id} ${files.length > 0 ? 'is no longer' : 'was not'} given up`);
    } else {
      // Each decision is a new file with the current time. Only what the history stores after that
      // time raises a warning, so repeating the command silences the warning.
      await store.create(givenUpName(id, clock.wallMs()), '');
      print(`history ${id} is given up; its backups stay, and --undo takes that back`);
    }
  }
  const { histories: after } = await readCatalog(store);
  const decided = after.find(({ id }) => id === ids[0]);
  const current = currentOf(familyOf(after, decided), site);
  for (const one of current) print(`current: ${historyText(after, one, site)}`);
  if (current.length === 1) return;
  const count = plural(current.length, 'history is', 'histories are');
  say(`Warning: ${count} current, so a restore of the latest data will refuse`);
}
