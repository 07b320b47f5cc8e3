/** When each step of a CA's rotation is due. port-secrets.ts takes the steps. */
import type { X509Certificate } from 'node:crypto';
import { caIds } from './trust-record.ts';

/** gRPC's longest pause between two dials. A client that is only reconnecting is back by then. */
const RECONNECT_MS = 120_000;

/**
 * What comes next: new certificates for the clients, then for the members, then the removal of the
 * old CA.
 */
export type RotationStep = 'clients' | 'members' | 'removal';

export type Rotation = {
  readonly step: RotationStep;
  readonly atMs: number;
  /**
   * The IDs of the CAs that clients must stop using. Empty for a new intermediate of the same root.
   */
  readonly outgoing: readonly string[];
  /** Whether the step waits for clients. `atMs` is then the latest time for it. */
  readonly isHeld: boolean;
  /** With `awaitClients`: since when no client has used an outgoing CA. */
  readonly unusedSinceMs: number | undefined;
};

/**
 * What the operator knows of the connected clients. With `awaitClients`, a rotation waits for them.
 */
export type AwaitedClients = {
  /** The CAs of all connected clients; undefined if the CA of any client is unknown. */
  readonly authorities: readonly string[] | undefined;
  readonly unusedSinceMs: number | undefined;
};

export type RotationFacts = {
  readonly step: RotationStep;
  readonly outgoing: readonly X509Certificate[];
  /** The members' current certificate with its chain. It cannot be renewed without the old key. */
  readonly membersChain: readonly X509Certificate[];
  /** When the members will have read the last change of their Secret. */
  readonly loadedMs: number;
  /** When all parties will have had the usual time to read the last change of any Secret. */
  readonly settledMs: number;
  readonly secretSyncMs: number;
  readonly awaited: AwaitedClients | undefined;
};

export function scheduleRotation(facts: RotationFacts, nowMs: number): Rotation {
  const { step, loadedMs, settledMs } = facts;
  const outgoing = caIds(facts.outgoing);
  const awaited = outgoing.length > 0 ? facts.awaited : undefined;
  const isUnused = awaited?.authorities?.every((id) => !outgoing.includes(id)) === true;
  const unusedSinceMs = isUnused ? (awaited?.unusedSinceMs ?? nowMs) : undefined;
  if (step === 'clients') return { step, atMs: loadedMs, outgoing, isHeld: false, unusedSinceMs };
  const releasedMs = awaited === undefined ? 0 : (unusedSinceMs ?? Infinity) + RECONNECT_MS;
  const atMs = Math.max(loadedMs, Math.min(Math.max(settledMs, releasedMs), latestMs(facts)));
  return { step, atMs, outgoing, isHeld: releasedMs === Infinity, unusedSinceMs };
}

/**
 * The latest time for a step. Waiting must never let the members serve an expired certificate,
 * which would cut off every client.
 */
function latestMs({ step, outgoing, membersChain, secretSyncMs }: RotationFacts): number {
  const endOf = ({ validToDate }: X509Certificate) => validToDate.getTime();
  const caEndMs = outgoing.length > 0 ? Math.max(...outgoing.map(endOf)) : Infinity;
  if (step === 'removal') return caEndMs;
  return Math.min(caEndMs, ...membersChain.map(endOf)) - secretSyncMs;
}
