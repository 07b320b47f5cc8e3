import { servedEtcdVersion } from '../../version.ts';
import type { Boot } from '../bootstrap/booted.ts';
import { readFirstRevision } from '../bootstrap/first-revision.ts';
import type { Config } from '../config/config.ts';
import type { PeerIdentity } from '../peer/transport.ts';
import type { LiveState } from '../state/live-state.ts';

/** What this member tells the others about itself. */
export function peerIdentity(
  { initialAdvertisePeerUrls: advertisePeerUrls }: Config,
  { memberId, clusterId }: Boot,
  state: LiveState,
): PeerIdentity {
  return {
    memberId,
    clusterId,
    serverVersion: servedEtcdVersion,
    advertisePeerUrls,
    firstRevision: () => state.current.backend.read(readFirstRevision),
  };
}
