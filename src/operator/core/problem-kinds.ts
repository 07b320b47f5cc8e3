/** What can be wrong with a member, and the sentence for each. */

import { type OutageCause, outageReasons } from '../../base/reports/outage.ts';
import { labelKeys } from '../resources/labels.ts';
import type { ObservedNode } from './observed/placement.ts';
import type { MemberView, ObservedPod } from './observed.ts';

type Seen = {
  readonly pod: ObservedPod | undefined;
  readonly view: MemberView | undefined;
};
export type Sentence = string | ((member: Seen, detail?: string | number) => string);

export const sentences = {
  VolumeLost: 'its volume is lost',
  VolumeEmpty: 'its volume is unexpectedly empty',
  DataDamaged: 'its data cannot be read',
  StoreDiffers: 'its hash differs from the majority',
  LostWithNode: (_, node) => `its volume was lost with node ${node}`,
  VolumeRetained: `its volume has the label ${labelKeys.retained}`,
  StoppedForRecovery: 'it is stopped for the recovery',
  Uninstalled: 'its pod and its StatefulSet are deleted',
  Unlisted: 'not in the member list',
  NoQuorum: 'has no quorum',
  NoWorkload: 'has no workload',
  WorkloadDeleted: 'its workload is being deleted',
  NoProcess: 'no process yet',
  PodStopped: 'its pod has stopped',
  Stopping: 'its process is stopping',
  StopUnconfirmed: ({ pod }) =>
    `node ${pod?.nodeName} does not confirm that its process has ended; if the node is permanently lost, ` +
    `kubectl delete node ${pod?.nodeName} reschedules or replaces the member`,
  AwaitsRestart: 'waits for its restart',
  Loading: 'is loading a snapshot',
  Unheard: cannotServe('Unheard', 'the network between the peer ports, in both directions'),
  LogStalled: cannotServe('LogStalled', 'its disk'),
  ApplyStalled: cannotServe('ApplyStalled', 'its disk and its log'),
  CommitStalled: cannotServe('CommitStalled', "the other members' disks"),
  Damaged: (_, finding) => `${outageReasons.Damaged}: ${finding}`,
  Silent: ({ view }, node) => {
    if (view?.kind === 'foreign') return view.reason;
    if (view?.kind !== 'unreachable') return 'the operator has not connected to it yet';
    return `does not answer${node ? ` on node ${node}` : ''}: ${view.reason}`;
  },
  Unready: ({ pod }) => pod?.heldBy ?? 'not ready',
  CutOff:
    "has no leader, although the others have one: check the cluster's DNS and the network to their peer port; its log names the error",
  OtherId: 'answers with another member id',
  NoLeader: 'knows no leader',
  OldLeader: 'follows an older leader',
  Lagging: (_, entries) => `${entries} entries behind the leader`,
  Corrupt: 'alarm CORRUPT',
} satisfies Record<string, Sentence>;

export type Problem = {
  /**
   * `Node` and `NotRunning` have no fixed sentence: it depends on the node and on the pod's state.
   */
  readonly kind: keyof typeof sentences | 'Node' | 'NotRunning';
  /**
   * The value in the sentence: a node's name, a number of entries, or a description of damage in
   * the database.
   */
  readonly detail?: string | number | undefined;
};

export type NodeProblem = {
  readonly kind: 'Silent' | 'NoReadyNode' | 'AntiAffinity';
  /**
   * The member's silent node or, among the nodes that reach its volume, the last to fall silent.
   */
  readonly node?: ObservedNode | undefined;
  /** The pod whose anti-affinity keeps the member's pod from being scheduled. */
  readonly rival?: ObservedPod;
};

function cannotServe(outage: OutageCause, suspect: string): string {
  return `cannot serve, because ${outageReasons[outage]}: check ${suspect}`;
}
