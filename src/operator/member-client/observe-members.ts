import { status as grpcStatus } from '@grpc/grpc-js';
import { messageOf } from '../../base/text/error-text.ts';
import { loadingMessage } from '../../proto/errors.ts';
import type { Member } from '../../proto/generated/etcdserverpb.ts';
import { alarmsIn } from '../core/alarms.ts';
import {
  type ListedMember,
  type MemberList,
  type MemberReport,
  type MemberView,
} from '../core/observed.ts';
import type { MemberClient } from './member-client.ts';
import { maybeLeaderless, type PeerList, publicReportOf } from './public-endpoints.ts';
import { isAccessDenied, isAuthRefusal } from './user-tokens.ts';

type AskedMember = {
  readonly memberName: string;
  readonly client: MemberClient;
  /** The probe address, if it cannot be derived from the client's endpoint. */
  readonly probesUrl?: string;
  readonly readPeerPort?: () => Promise<PeerList | undefined>;
  /** Whether the member is known not to answer, so that no reconcile pass waits for it. */
  readonly isSilent?: boolean;
};

const lateReason = 'does not answer in time';

/** Queries all members in parallel. Unreachable and foreign servers are results, not errors. */
export function observeMembers(members: readonly AskedMember[]): Promise<readonly MemberView[]> {
  return Promise.all(members.map(viewOf));
}

/** Whether a timeout may have affected this observation. */
export function mayHaveTimedOut(view: MemberView): boolean {
  if (view.kind !== 'reported') return view.kind === 'unreachable' && !view.isRefused;
  return !view.report.isLearner && view.report.memberList?.isConfirmed !== true;
}

async function viewOf(member: AskedMember): Promise<MemberView> {
  const { memberName, client, probesUrl, readPeerPort, isSilent } = member;
  if (isSilent) return { kind: 'unreachable', memberName, reason: lateReason };
  const probes = probesUrl ?? client.endpoint;
  // A volume may be deleted because a member list lacks its member, so a list counts only if it is
  // this cluster's.
  const unlessForeign = (list: Partial<PeerList> | undefined, view: MemberView): MemberView => {
    const { clusterId, members } = list ?? {};
    const peerUrls = members?.flatMap((member) => member.peerUrls);
    const reason = clusterId !== undefined && client.foreignReason({ clusterId, peerUrls });
    return reason ? { kind: 'foreign', memberName, reason } : view;
  };
  try {
    const told = await withLogEnd(await reportOf(client), client, probes);
    // With authentication on, the list needs a login, which is impossible without a leader. A
    // learner refuses the call, but its list matters once it may be the only survivor. In both
    // cases the peer port has the list.
    const lacksList = !told.memberList && (!told.isLearner || told.leader === 0n);
    const own = lacksList ? await readPeerPort?.() : undefined;
    const memberList = own ? { isConfirmed: false, members: own.members } : told.memberList;
    const report = { ...told, memberList };
    return unlessForeign({ ...report, ...memberList }, { kind: 'reported', memberName, report });
  } catch (error) {
    if (isAuthRefusal(error)) {
      const view = await publicViewOf(memberName, probes);
      if (view.kind !== 'public') return view;
      // The list is read after the probe's linearizable read, which thereby confirms it.
      const own = await readPeerPort?.();
      return unlessForeign(own, { ...view, report: { ...view.report, members: own?.members } });
    }
    // A member that has not applied the token's log entry lets the call wait, or refuses it while
    // draining.
    const { code } = error as { readonly code?: unknown };
    const isUnserved =
      code === grpcStatus.DEADLINE_EXCEEDED ||
      (code === grpcStatus.UNAVAILABLE && !isRefused(error));
    const mayLackLogin = isAccessDenied(error) || (isUnserved && client.hasUser);
    const shown = mayLackLogin ? await maybeLeaderless(probes) : undefined;
    const view = unreachable(memberName, error);
    // A starting member opens its client port only after it has heard from a leader.
    const isThere = shown !== undefined || isAccessDenied(error) || view.isRefused;
    const own = isThere ? await readPeerPort?.() : undefined;
    const peerUrls = own?.members.flatMap((member) => member.peerUrls);
    if (shown === undefined) return { ...view, peerUrls };
    return unlessForeign(own, {
      ...view,
      peerUrls,
      leaderless: { ...shown, members: own?.members },
    });
  }
}

/**
 * Reads the member's last log entry from its metrics. A client certificate is enough for
 * Maintenance.Status. But the Failover.Observe stream, which usually gives that entry, needs root's
 * login, and a login is impossible without a leader.
 */
async function withLogEnd(
  report: MemberReport,
  client: MemberClient,
  probes: string,
): Promise<MemberReport> {
  if (report.leader !== 0n || !client.hasUser) return report;
  const shown = await maybeLeaderless(probes);
  return shown === undefined ? report : { ...report, lacksLogin: true, logEnd: shown.logEnd };
}

async function publicViewOf(memberName: string, endpoint: string): Promise<MemberView> {
  try {
    return { kind: 'public', memberName, report: await publicReportOf(endpoint) };
  } catch (error) {
    return unreachable(memberName, error);
  }
}

function unreachable(memberName: string, error: unknown) {
  const reason = stableErrorText(error);
  return { kind: 'unreachable', memberName, reason, isRefused: isRefused(error) } as const;
}

/** gRPC passes the system's error code on only within its text. */
function isRefused(error: unknown): boolean {
  return messageOf(error).includes('ECONNREFUSED');
}

/** gRPC's texts have times and durations, which would rewrite the status in every pass. */
export function stableErrorText(error: unknown): string {
  const text = messageOf(error);
  const { code } = error as { readonly code?: unknown };
  if (code === grpcStatus.DEADLINE_EXCEEDED) return lateReason;
  if (code !== grpcStatus.UNAVAILABLE) return text;
  if (isRefused(error)) return 'refuses connections';
  const cause = text
    .replace(/^14 UNAVAILABLE: (No connection established\.?( Last error: (Error: )?)?)?/, '')
    .replace(/\.? ?Resolution note:.*| \(\d{4}-\d\d-\d\dT[^)]*\)/gs, '');
  return cause === '' || cause === 'null' ? 'cannot be reached' : `cannot be reached: ${cause}`;
}

async function reportOf(client: MemberClient): Promise<MemberReport> {
  const status = await client.status();
  const memberId = status.header?.memberId ?? 0n;
  const memberList = status.isLearner ? undefined : await memberListOf(client);
  return {
    clusterId: status.header?.clusterId ?? 0n,
    memberId,
    leader: status.leader,
    term: status.raftTerm,
    raftIndex: status.raftIndex,
    raftAppliedIndex: status.raftAppliedIndex,
    revision: status.header?.revision ?? 0,
    version: status.version,
    dbSize: status.dbSize,
    dbSizeInUse: status.dbSizeInUse,
    dbSizeQuota: status.dbSizeQuota,
    isLearner: status.isLearner,
    alarms: alarmsIn(status.errors).flatMap(({ id, alarm }) => (id === memberId ? alarm : [])),
    errors: status.errors,
    ...(status.errors.includes(loadingMessage) && { isLoading: true }),
    memberList,
  };
}

/** Returns a confirmed list if possible, otherwise the member's local one. */
async function memberListOf(client: MemberClient): Promise<MemberList | undefined> {
  const ask = async (isConfirmed: boolean) => {
    return { isConfirmed, members: (await client.memberList(isConfirmed)).map(listed) };
  };
  return await ask(true)
    .catch(() => ask(false))
    .catch(() => undefined);
}

function listed({ ID: id, name, peerURLs: peerUrls, isLearner }: Member): ListedMember {
  return { id, name, peerUrls, isLearner };
}
