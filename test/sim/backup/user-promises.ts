/** What a restore promises about users and roles, held against the truth. */
import { accessFilesIn } from '../../../src/backup/destination/access-names.ts';
import { utf8Text } from '../../../src/base/bytes.ts';
import { compareVersions } from '../../../src/etcd/db/restore/access-state.ts';
import type { Line } from './line.ts';
import type { Restored, Site } from './site.ts';
import { passwordOf, rightsText, type Users, userIn } from './users.ts';

/** The longest lag of a stream in the model, and time for the calls. */
const lagMs = 11_000;

export function checkUsers(site: Site, restored: Restored, bump: number): void {
  const { world, place, plan } = site;
  const { backup, data, warnings } = restored;
  const { history = '' } = backup.metadata;
  const line = place.lines.get(history) as Line;
  const found = { ...data.users, authRevision: Math.max(1, data.users.authRevision - bump) };
  const truth = line.users.find(({ state }) => rightsText(state) === rightsText(found))?.state;
  if (truth === undefined) return world.violate(`the users were never "${rightsText(found)}"`);
  const revision = data.revision - bump;
  const written = line.usersAt.get(revision);
  const isPromised = place.calmlyStored.has(`${line.number} ${revision}`) && !plan.losesFiles;
  if (isPromised && written && compareVersions(found, written) < 0) {
    const rules = `"${rightsText(written)}", and has "${rightsText(found)}"`;
    world.violate(`revision ${revision} was written under ${rules}`);
  }
  if (isPromised && found.users.length > 0) world.count('users of a streamed revision');
  for (const user of found.users) {
    const name = utf8Text(user.name);
    const password = passwordOf(user);
    if (password === passwordOf(userIn(truth, name))) continue;
    if (!plan.isGo) world.violate(`${name} has another password`);
    // A cluster that was itself restored may have begun with an empty one.
    const isLacking = warnings.join().includes(`"${name}"`);
    const isOwn = line.users.some(
      ({ state }) => userIn(state, name) && passwordOf(userIn(state, name)) === password,
    );
    if (isLacking ? password !== '' : !isOwn) world.violate(`${name} never had "${password}"`);
    if (!isLacking && !warnings.join().includes('passwords are those'))
      world.violate(`the restore is silent about the password of ${name}`);
    world.count(isLacking ? 'a lacking password' : 'a password of another time');
    if (password !== '' && wasSeenDeleted(site, history, found, name))
      world.violate(`${name} has the password of a deleted user`);
  }
}

/** Whether a stored record lacks the user, between its password and the restored users. */
function wasSeenDeleted({ place }: Site, history: string, found: Users, name: string): boolean {
  const states = place.lines.get(history)?.users.map(({ state }) => state) ?? [];
  const password = passwordOf(userIn(found, name));
  const from = states.findLastIndex((state) => passwordOf(userIn(state, name)) === password);
  const files = accessFilesIn([...place.files.keys()].map((one) => ({ name: one }))).filter(
    ({ series }) => String(place.files.get(`${series}.stream`)?.bytes).includes(`"${history}"`),
  );
  return states
    .slice(from + 1)
    .filter((state) => compareVersions(state, found) < 0 && userIn(state, name) === undefined)
    .some((state) => files.some((file) => compareVersions(file, state) === 0));
}

/** A stream has run since before `calmMs` without a fault, so each point has its own users. */
export async function checkCalmUsers(site: Site, history: string | undefined, calmMs: number) {
  const { world, plan } = site;
  const { line } = site.members;
  const expect = (result: Restored | Error, what: string, fromMs: number, toMs: number): void => {
    if (result instanceof Error) return;
    const had = line.users
      .filter(({ atMs }, at) => atMs <= toMs && (line.users[at + 1]?.atMs ?? Infinity) >= fromMs)
      .map(({ state }) => rightsText(state));
    const found = rightsText(result.data.users);
    if (!had.includes(found))
      world.violate(`${what} has the users "${found}", not "${had.join()}"`);
  };
  const latest = await site.restore({ point: { kind: 'latest' }, history });
  expect(latest, 'the latest point', world.nowMs, world.nowMs);
  for (const [at, [revision, atMs]] of line.reachedMs.entries()) {
    if (atMs < calmMs || !world.chance(0.3)) continue;
    const result = await site.restore({ point: { kind: 'revision', revision }, history });
    const endMs = line.reachedMs[at + 1]?.[1] ?? Infinity;
    // Retention may have left only a later snapshot.
    const isCut = !(result instanceof Error) && result.backup.metadata.revision >= revision;
    expect(result, `revision ${revision}`, atMs, isCut ? Infinity : endMs + lagMs);
  }
  if (plan.hasWrongClocks) return;
  const atMs = Math.round(world.between(calmMs + 5_000, calmMs + 25_000));
  const point = { kind: 'time', atMs: site.wallMs(atMs) } as const;
  const result = await site.restore({ point, history });
  if (!(result instanceof Error)) world.count('users of a calm time');
  expect(result, `the time ${new Date(point.atMs).toISOString()}`, atMs - lagMs, atMs + lagMs);
}
