import type { Feature } from '../../feature.ts';
import { admittedClients, withPolicyRefusal } from './admitted-clients.ts';
import { blockedBuckets } from './blocked-buckets.ts';
import { unprotectedService } from './service.ts';
import { shutOutReceivers } from './shut-out-receivers.ts';
import { recordProtections } from './started-empty.ts';
import { ensureNetworkPolicy, followDefaultPolicy } from './steps.ts';
import { unreachablePeers } from './unreachable-peers.ts';

export const network: Feature = {
  prepare: withPolicyRefusal,
  subReconcilers: [ensureNetworkPolicy, followDefaultPolicy, recordProtections],
  reports: [
    unprotectedService,
    admittedClients,
    blockedBuckets,
    unreachablePeers,
    shutOutReceivers,
  ],
};
