import { utf8Bytes } from '../../../base/bytes.ts';
import type { Clock } from '../../../base/clock.ts';
import { EtcdError, isEtcdError } from '../../../proto/errors.ts';
import {
  encodeMemberAddResponse,
  encodeMemberListResponse,
  type MemberAddRequest,
  type MemberInit,
  type MemberListRequest,
  type MemberPromoteRequest,
  type MemberRemoveRequest,
  type MemberUpdateRequest,
} from '../../../proto/generated/etcdserverpb.ts';
import { ConfChangeType } from '../../../proto/generated/raftpb.ts';
import { parseUrlList } from '../../config/urls.ts';
import type { Answer, Consensus } from '../../consensus/consensus.ts';
import { type Member, memberIdFor, sortMembers } from '../../state/membership/member.ts';
import { memberJson, promotionJson } from '../../state/membership/member-json.ts';
import { type Access, type ServiceCall, tokenOf } from './access.ts';
import { type LeaderAttempt, retryOnLeader } from './leader-retry.ts';
import {
  checkAdd,
  checkPromote,
  checkRemove,
  needsAbsentFounder,
  type ReconfigView,
} from './reconfig-check.ts';

export type ClusterServiceOptions = {
  readonly consensus: Consensus;
  readonly access: Access;
  readonly members: () => readonly Member[];
  readonly connectedForMs: (id: bigint) => number | undefined;
  /** Whether that member answers that it is damaged or stopping. Never rejects. */
  readonly isUnfit: (member: Member) => Promise<boolean>;
  readonly clock: Clock;
  readonly strictReconfigCheck: boolean;
  readonly requestTimeoutMs: number;
  /** Reports the outcome of a promotion at this leader, for metrics. */
  readonly promotionEnded?: (failure: Error | undefined) => void;
  /**
   * Forwards to the leader's peer URL. An EtcdError about the member is final; other failures are
   * retried.
   */
  readonly promoteAtLeader: (
    id: bigint,
    token: string | undefined,
    signal?: AbortSignal,
  ) => Promise<readonly Member[]>;
};

/** A learner may be promoted once it has nine tenths of the leader's log. */
const READY_SHARE = 0.9;

/** Serves membership. Changes go through the log one at a time; responses have no revision. */
export class ClusterService {
  readonly #options: ClusterServiceOptions;

  constructor(options: ClusterServiceOptions) {
    this.#options = options;
  }

  /** etcd waits for the read barrier before it checks rights. */
  async beforeList(request: MemberListRequest, call: ServiceCall): Promise<void> {
    if (request.linearizable) await this.#options.consensus.readBarrier(call.signal);
  }

  /**
   * If a port is advertised with both `http` and `https`, it is listed with the scheme that the
   * caller uses. Otherwise a client that follows the list could drop TLS, or try TLS without having
   * the CA.
   */
  list(usesTls?: boolean): Answer {
    const members = this.#options.members();
    if (usesTls === undefined) return membersAnswer(members);
    const inOwnScheme = (url: string) => url.replace(/^https?:/, usesTls ? 'https:' : 'http:');
    return membersAnswer(
      members.map((member) => ({
        ...member,
        clientUrls: member.clientUrls.filter(
          (url, _, all) => url === inOwnScheme(url) || !all.includes(inOwnScheme(url)),
        ),
      })),
    );
  }

  /** etcd validates the URLs before it checks rights. */
  beforeAdd(request: MemberAddRequest): void {
    parsePeerUrls(request.peerURLs);
  }

  async add(request: MemberAddRequest, call: ServiceCall): Promise<Answer> {
    const peerUrls = parsePeerUrls(request.peerURLs);
    const { consensus, clock, strictReconfigCheck } = this.#options;
    const id = memberIdFor(peerUrls, '', Math.floor(clock.wallMs() / 1_000));
    if (strictReconfigCheck) checkAdd(this.#view(), request.isLearner);
    const { isLearner } = request;
    const added = { id, name: '', peerUrls, clientUrls: [], isLearner };
    const change = {
      type: isLearner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode,
      nodeId: id,
      context: utf8Bytes(memberJson(added)),
    };
    const members = await consensus.proposeConfChange(change, call.signal);
    const body = encodeMemberAddResponse({
      member: toProto(added),
      members: sortMembers(members).map(toProto),
    });
    return { body, revision: 0 };
  }

  async remove(request: MemberRemoveRequest, call: ServiceCall): Promise<Answer> {
    const { consensus, members, strictReconfigCheck } = this.#options;
    if (strictReconfigCheck) checkRemove(this.#view(), request.ID);
    if (needsAbsentFounder(members(), request.ID)) {
      // The removal seems to leave a quorum that needs an initial member that has never started.
      // That member may have announced its start in an entry that this member has not applied yet.
      await consensus.readBarrier(call.signal);
      if (needsAbsentFounder(members(), request.ID)) throw new EtcdError('MemberNotEnoughStarted');
    }
    const change = { type: ConfChangeType.ConfChangeRemoveNode, nodeId: request.ID };
    return membersAnswer(await consensus.proposeConfChange(change, call.signal));
  }

  async update(request: MemberUpdateRequest, call: ServiceCall): Promise<Answer> {
    const { members } = this.#options;
    const { ID: id, peerURLs: peerUrls } = request;
    // etcd accepts any URLs here, even an empty list, and then all members crash. We validate only
    // for a known member, so that MemberNotFound still comes first.
    if (members().some((member) => member.id === id)) parsePeerUrls(peerUrls);
    const updated = { id, name: '', peerUrls, clientUrls: [], isLearner: false };
    const change = {
      type: ConfChangeType.ConfChangeUpdateNode,
      nodeId: id,
      context: utf8Bytes(memberJson(updated)),
    };
    return membersAnswer(await this.#options.consensus.proposeConfChange(change, call.signal));
  }

  async promote(request: MemberPromoteRequest, call: ServiceCall): Promise<Answer> {
    const attempt = (outdated: () => AbortSignal) => this.#tryPromote(request.ID, call, outdated());
    return membersAnswer(await retryOnLeader(this.#options, attempt, call.signal));
  }

  /** Promotes at the leader, for its own clients and for forwarding members. Throws NotLeader. */
  async promoteHere(id: bigint, call: ServiceCall): Promise<readonly Member[]> {
    const { promotionEnded = () => {} } = this.#options;
    try {
      const members = await this.#promoteHere(id, call);
      promotionEnded(undefined);
      return members;
    } catch (error) {
      if (!isEtcdError(error, 'NotLeader')) promotionEnded(error as Error);
      throw error;
    }
  }

  async #promoteHere(id: bigint, call: ServiceCall): Promise<readonly Member[]> {
    const { consensus, access, members, isUnfit, strictReconfigCheck } = this.#options;
    if (access.isEnabled) await access.requireRoot(call);
    const leaderMatch = consensus.matchIndexOf(consensus.memberId);
    if (leaderMatch === undefined) throw new EtcdError('NotLeader');
    const match = consensus.matchIndexOf(id);
    if (match === undefined) throw new EtcdError('MemberNotFound');
    if (match < READY_SHARE * leaderMatch) throw new EtcdError('LearnerNotReady');
    const learner = members().find((member) => member.id === id && member.isLearner);
    if (learner !== undefined && (await isUnfit(learner))) throw new EtcdError('LearnerNotReady');
    if (strictReconfigCheck) checkPromote(this.#view());
    const change = {
      type: ConfChangeType.ConfChangeAddNode,
      nodeId: id,
      context: utf8Bytes(promotionJson(id)),
    };
    return await consensus.proposeConfChange(change, call.signal);
  }

  async #tryPromote(
    id: bigint,
    call: ServiceCall,
    outdated: AbortSignal,
  ): Promise<LeaderAttempt<readonly Member[]>> {
    try {
      return { kind: 'answer', value: await this.promoteHere(id, call) };
    } catch (error) {
      if (!isEtcdError(error, 'NotLeader')) throw error;
    }
    if (this.#options.consensus.status().leader === 0n) return 'try-again';
    const token = tokenOf(call);
    try {
      return { kind: 'answer', value: await this.#options.promoteAtLeader(id, token, outdated) };
    } catch (error) {
      if (isRefusal(error)) throw error;
      return 'try-again';
    }
  }

  #view(): ReconfigView {
    const { consensus, members, connectedForMs } = this.#options;
    return { selfId: consensus.memberId, members: members(), connectedForMs };
  }
}

function membersAnswer(members: readonly Member[]): Answer {
  const body = encodeMemberListResponse({ members: sortMembers(members).map(toProto) });
  return { body, revision: 0 };
}

function toProto(member: Member): MemberInit {
  return {
    ID: member.id,
    name: member.name,
    peerURLs: member.peerUrls,
    clientURLs: member.clientUrls,
    isLearner: member.isLearner,
  };
}

/**
 * Requires at least one URL, each `scheme://host:port` without a path, and sorts them as etcd does.
 */
function parsePeerUrls(texts: readonly string[]): readonly string[] {
  const urls = parseUrlList(texts);
  if (!urls.ok || urls.value.length === 0) throw new EtcdError('MemberBadURLs');
  return urls.value.map((url) => url.text);
}

/** Whether the error is about the member and therefore final. Other errors may be transient. */
function isRefusal(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return !isEtcdError(error, 'NotLeader', 'NoLeader', 'Timeout');
}
