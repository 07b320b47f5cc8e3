/**
 * Checks an endpoint of the source, the cluster that a replica copies. Each connection must reach a
 * single member, because a lease list or a hash is meaningful only together with the same member's
 * other answers. A balancer of TCP connections is fine; a proxy that balances calls is not.
 */
import { deadlineOf, type Source } from '../backup/source/source.ts';
import type { Connection } from '../client/connection.ts';
import { methods } from '../proto/generated/descriptors.ts';
import { Refusal } from './sides.ts';

/**
 * With this many calls, a proxy that picks one of two members at random goes unnoticed once in
 * 32,768 times.
 */
const callsAtOnce = 16;
const advice = "Use the members' own client URLs, or a balancer of TCP connections";

/** Throws a Refusal if a replica cannot work through this connection. */
export async function requireOneMember(source: Source, connection: Connection): Promise<void> {
  const memberIds = async (): Promise<ReadonlySet<bigint>> => {
    const ask = () => connection.call(methods.Maintenance.Status, {}, deadlineOf(source));
    const answers = await Promise.all(Array.from({ length: callsAtOnce }, ask));
    return new Set(answers.map(({ header }) => header?.memberId ?? 0n));
  };
  const [ids, { members }] = await Promise.all([
    memberIds(),
    connection.call(methods.Cluster.MemberList, { linearizable: false }, deadlineOf(source)),
  ]);
  if (ids.has(0n))
    throw new Refusal(
      'UnfitSource',
      "the source is not etcd, because it has no member ID. kine, as in k3s, has neither etcd's " +
        'snapshots nor its hashes, so it cannot have a replica',
    );
  // grpc-proxy lists itself as the only member, without an ID.
  if (members.some(({ ID }) => ID === 0n))
    throw new Refusal(
      'UnfitSource',
      "the source's endpoint is etcd's grpc-proxy, which answers reads from a cache and hides a " +
        `watch's progress, so a replica would miss compactions. ${advice}`,
    );
  // Ask again before refusing, because the connection may have broken during the first calls and
  // reached another member.
  if (ids.size > 1 && (await memberIds()).size > 1)
    throw new Refusal(
      'UnfitSource',
      "the source's endpoint is a proxy that sends each call to another member, so a replica " +
        `could not copy leases or compare hashes. ${advice}`,
    );
}
