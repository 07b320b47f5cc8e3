import type { Health } from '../../../src/etcd/consensus/consensus.ts';

/** The diagnosis of a stand-in for consensus. */
export const alwaysHealthy: Health = {
  outage: undefined,
  isInDoubt: false,
  isStalled: false,
  expectsLeader: false,
  missedCommits: 0,
};
