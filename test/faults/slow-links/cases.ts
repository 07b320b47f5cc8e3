/** What the suite `slow-links` tries, and what a trial reports. */
import type { ServerKind } from '../../support/processes/member-process.ts';
import type { LinkShape } from './link.ts';

/**
 * - `catch-up`: the far follower is down during the writes, and then gets them as entries.
 * - `snapshot`: the same, but the leader's log is too short.
 * - `death`: it runs during the writes. Then the near follower is killed, so the quorum needs it.
 * - `forwarding`: the near follower is dead, and a client writes everything at once at the far one.
 * - `uplink`: the far member leads, so both followers share the link. Ours have `--fast-failover`.
 */
export type Story = 'catch-up' | 'snapshot' | 'death' | 'forwarding' | 'uplink';

export type Case = LinkShape & { readonly story: Story; readonly megabytes: number };

export type Trial = Case & { readonly kind: ServerKind; readonly folder: string };

export type Outcome = {
  /** Bytes that crossed the link from the leader, for each byte of values that had to. */
  readonly wireRatio: number;
  readonly elections: number;
  /** From the first data on the link until the members behind it have all; null after `limitSeconds`. */
  readonly seconds: number | null;
  /** Where the quorum needs the far member: a lease renewed there, and reads at the leader. */
  readonly quorum?: { readonly isLeaseAlive: boolean; readonly slowestReadMs: number };
};

export const limitSeconds = 60;

/** The slower links need 16 s for their data, which outlasts every deadline of a stream. */
const links = [
  { mbit: 2, delayMs: 0, megabytes: 4 },
  { mbit: 8, delayMs: 0, megabytes: 16 },
  { mbit: 20, delayMs: 50, megabytes: 30 },
  { mbit: 100, delayMs: 0, megabytes: 60 },
];

export const cases: readonly Case[] = [
  ...links.flatMap((link) =>
    (['catch-up', 'snapshot', 'death'] as const).map((story) => ({ ...link, story })),
  ),
  // A request times out after 7 s.
  { mbit: 8, delayMs: 0, megabytes: 3, story: 'forwarding' },
  { mbit: 2, delayMs: 0, megabytes: 2, story: 'uplink' },
  { mbit: 20, delayMs: 50, megabytes: 15, story: 'uplink' },
];
