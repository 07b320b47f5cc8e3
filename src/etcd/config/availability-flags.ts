import { type Flag, flagsOf } from './flag.ts';

const features = flagsOf('Features');

/**
 * etcd and our older releases lack these flags, and would refuse to start with them. A pod must be
 * able to set them whichever image it runs. So each flag can also be given as an environment
 * variable with the prefix `ETCDTS_`, which those programs ignore.
 */
export const availabilityFlags: readonly Flag[] = [
  features(
    'fast-failover',
    'bool',
    'false',
    'Replace a dead or silent leader before the election timeout, if a quorum suspects it.',
  ),
  features(
    'shutdown-delay',
    'duration',
    '0s',
    'Time to keep serving after SIGTERM, with /readyz failing, so that clients can move away.',
  ),
  features(
    'readyz-timeout',
    'duration',
    '0s',
    'Time after which /readyz fails if no quorum answers. 0: the timeout of requests.',
  ),
  features(
    'drain-when-unhealthy',
    'bool',
    'false',
    'Send clients away after two election timeouts without a leader or disk, if another member serves.',
  ),
  features(
    'compare-members-time',
    'duration',
    '0s',
    "Interval between comparisons of the members' stores, which also follow compactions. 0: never.",
  ),
  features(
    'read-threads',
    'bool',
    'true',
    'Read long lists and checksum snapshots on spare cores. false: do that on the event loop.',
  ),
  features(
    'memory-controller',
    'bool',
    'true',
    'Collect garbage early and return unused memory to the system. false: leave that to Node.js.',
  ),
  features(
    'prefix-quota-file',
    'string',
    '',
    'YAML or JSON file with quotas by key prefix. The member reloads it when it changes.',
  ),
];
