/** Models what the operator sees of a cluster with users: no login is possible without a leader. */
import type { MemberView, Observed } from '../../../src/operator/core/observed.ts';

/**
 * `released` members show neither their log's end nor their voters. A `certificate` names a user
 * without rights, which gets reports but no stream.
 */
export const loginKinds = ['password', 'released', 'certificate'] as const;

export class LoginModel {
  readonly #kind: (typeof loginKinds)[number];
  /** The processes that know the operator's token. */
  #accepting = new Set<string>();

  constructor(kind: (typeof loginKinds)[number]) {
    this.#kind = kind;
  }

  restartOperator(): void {
    this.#accepting.clear();
  }

  /** Takes from an observation what needs a token that the member does not know. */
  seen(observed: Observed): Observed {
    const { instances, views, streams } = observed;
    if (views.some((view) => view.kind === 'reported' && view.report.leader !== 0n)) {
      this.#accepting = new Set(instances.map(({ uid }) => uid));
      return observed;
    }
    const isLocked = (name: string): boolean =>
      !instances.some(({ memberName, uid }) => memberName === name && this.#accepting.has(uid));
    const lists = views.flatMap((one) => (one.kind === 'reported' && one.report.memberList) || []);
    const voterIds = lists[0]?.members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
    const viewOf = (view: MemberView): MemberView => {
      if (view.kind !== 'reported' || !isLocked(view.memberName)) return view;
      const { memberName, report } = view;
      const last = streams.find((one) => one.memberName === memberName)?.last;
      const logEnd = last && { term: last.lastTerm, index: last.lastIndex };
      if (this.#kind === 'certificate') {
        return { ...view, report: { ...report, lacksLogin: true, logEnd } };
      }
      const { memberId, raftIndex, raftAppliedIndex, revision, version, isLearner } = report;
      const leaderless = {
        ...{ memberId, raftIndex, raftAppliedIndex, revision, version, isLearner },
        ...{ dbSize: report.dbSize, dbSizeInUse: report.dbSizeInUse, alarms: [] },
        ...{ hasQuorum: false, hasLeader: false, isLeader: false },
        ...(this.#kind === 'password' && { logEnd, voterIds }),
      };
      const peerUrls = report.memberList?.members.flatMap((one) => one.peerUrls);
      return { kind: 'unreachable', memberName, reason: 'no login', leaderless, peerUrls };
    };
    const open = streams.filter(({ memberName }) => !isLocked(memberName));
    return { ...observed, views: views.map(viewOf), streams: open };
  }
}
