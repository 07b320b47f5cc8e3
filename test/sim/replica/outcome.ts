/** Checks what a promotion has left behind, once the faults are over. */
import { methods } from '../../../src/proto/generated/descriptors.ts';
import { findWrites } from '../../../src/replica/source-writes.ts';
import { Client } from '../client.ts';
import type { Node } from '../cluster.ts';
import { Process } from '../event-queue.ts';
import { type Load, rangeOf } from './load.ts';
import { openSides, type Pair, tellFailure, within } from './pair.ts';
import type { Look } from './promoter.ts';
import { forbidden, hasFormatFile, type Promoted, type Witness } from './witness.ts';

/** A member may have to restart, and to load two snapshots. */
const recoversWithinMs = 60_000;
const lateWritesMax = 10;

export function checkNothingLost({ world }: Pair, load: Load, promoted: Promoted, look: Look) {
  const { revision, ttls, endedLeases } = promoted;
  if (revision < look.revision)
    world.violate(`the promotion at revision ${revision} lost the acknowledged ${look.revision}`);
  for (const id of look.liveLeases)
    if (!ttls.has(id)) world.violate(`the promotion lost lease ${id}`);
  for (const [id, ttl] of ttls) {
    if (look.endedLeases.has(id) || endedLeases.has(id))
      world.violate(`the promotion brought back lease ${id}`);
    if (ttl !== load.ttls.get(id))
      world.violate(`lease ${id} has a TTL of ${ttl} s, and had ${load.ttls.get(id)} s`);
  }
}

/** The source's puts, and its deletions of keys without a lease. */
export function writesAfter({ source }: Pair, revision: number) {
  const { versions } = source.oracle.catchUp();
  const leaseBefore = (index: number, key: string): bigint | undefined =>
    versions.slice(0, index).findLast((one) => one.key === key)?.lease;
  return versions.filter(({ isDelete, main, key }, index) => {
    return main > revision && (!isDelete || leaseBefore(index, key) === 0n);
  });
}

export async function checkLatePuts(pair: Pair, load: Load, from: number): Promise<void> {
  const { world, source } = pair;
  if (world.chance(0.3)) await load.put();
  await within(world, recoversWithinMs, async () => {
    const late = await openSides(pair, 'status', { process: new Process(world, 0) })
      .then((sides) => findWrites(sides, from))
      .catch((error: unknown) => tellFailure(world, 'status', error));
    if (late === undefined) return 'the search for late puts fails';
    const model = source.oracle.catchUp();
    if (late.isUnknown && model.compacted > from) return undefined;
    const readTo = Math.max(late.revision, load.acknowledged);
    const writes = writesAfter(pair, from).filter(({ main }) => main <= readTo);
    const expected = writes.slice(0, lateWritesMax).map(({ key, main }) => `${key}@${main}`);
    const found = late.writes.map(({ key, revision }) => `${key}@${revision}`);
    if (late.isUnknown || found.join() !== expected.join())
      world.violate(`the late writes are [${expected.join()}], but [${found.join()}] are reported`);
    if (found.length > 0) world.count('late put reported');
    return undefined;
  });
}

/**
 * Opens a watch at a revision of the source. The result waits until the watch has ended as
 * compacted, and is false if its member has ended it first.
 */
export async function watchAt({ world, replica }: Pair, node: Node, startRevision: number) {
  const createRequest = { ...rangeOf('a', 'z'), startRevision };
  const stream = await new Client(replica).stream(node, methods.Watch.Watch, { createRequest });
  return async ({ revision }: Promoted): Promise<boolean> => {
    const endMs = world.nowMs + recoversWithinMs;
    while (stream.isOpen) {
      const { compactRevision = 0, events = [] } = (await stream.next(1_000)) ?? {};
      if (compactRevision > 0) {
        stream.close();
        return true;
      }
      if (world.nowMs > endMs || events.some(({ kv }) => (kv?.modRevision ?? 0) > revision))
        world.violate(`a watch from ${startRevision} at ${node.name} outlives a forced promotion`);
    }
    return false;
  };
}

export async function checkBump(pair: Pair, promoted: Promoted): Promise<void> {
  const { world, source, replica } = pair;
  const { current } = source.oracle.catchUp();
  if (promoted.bumpedRevision <= current)
    world.violate(`the bump to ${promoted.bumpedRevision} is not beyond the source's ${current}`);
  for (const node of replica.nodes) {
    await within(world, recoversWithinMs, async () => {
      const ended = await watchAt(
        pair,
        node,
        world.pick([promoted.revision, current, current + 1]),
      );
      return (await ended(promoted)) ? undefined : `${node.name} serves no watch`;
    });
  }
}

/** Every member serves clients, and one has the source's keys at each revision that it keeps. */
export async function checkServing(pair: Pair, witness: Witness, last: number): Promise<void> {
  const { world, replica } = pair;
  const client = new Client(replica);
  for (const node of replica.nodes) {
    for (const kind of forbidden) {
      await within(world, recoversWithinMs, async () => {
        return (await witness.ask(client, node, kind))
          ? undefined
          : `${node.name} serves no ${kind}`;
      });
    }
  }
  const node = world.pick(replica.nodes);
  const first = Math.max(1, node.life?.state?.current.store.compactRevision ?? 1);
  for (let revision = first; revision <= last; revision += 1)
    await witness.read(client, node, revision);
}

/** At rest, the leases have expired, the format files are gone, and the hashes are equal. */
export async function checkRest({ world, replica }: Pair, { ttls }: Promoted): Promise<void> {
  await within(world, recoversWithinMs + 1_000 * Math.max(0, ...ttls.values()), () => {
    const holder = replica.nodes.find(({ life }) => life?.state?.current.lessor.size !== 0);
    const marked = replica.nodes.find(hasFormatFile);
    if (holder !== undefined) return `${holder.name} still has a lease`;
    return marked && `${marked.name} still has its format file`;
  });
  const client = new Client(replica);
  await within(world, recoversWithinMs, async () => {
    const hashes = new Set<string>();
    for (const node of replica.nodes) {
      const answer = await client.call(node, methods.Maintenance.HashKV, {});
      if (answer instanceof Error) return `${node.name} gives no hash`;
      hashes.add(`${answer.hash} of ${answer.compactRevision} to ${answer.header?.revision}`);
    }
    return hashes.size === 1 ? undefined : `the hashes are ${[...hashes].join(', ')}`;
  });
}
