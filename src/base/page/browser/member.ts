import { humanBytes } from '../../text/human-bytes.ts';
import { roundTop } from '../chart-shape.ts';
import { countText, durationText, rateText } from '../format.ts';
import type {
  HealthOnly,
  MemberAnswer,
  MemberPageData,
  RecentEvent,
  ShownMember,
  Trouble,
} from '../member-page-data.ts';
import { answers, nameOf, verdictOf } from '../verdict.ts';
import { Chart, type ChartOptions } from './chart.ts';
import { clockText, element, fill, maybeLink } from './elements.ts';
import { Headline } from './headline.ts';
import { Login } from './login.ts';
import { poll } from './polling.ts';
import { row, state, table } from './table.ts';
import { topSection } from './top.ts';

/** A member's page: renders a MemberPageData, with the most important information first. */

const perSecond = { unit: 'per second', textOf: rateText, topOf: roundTop };
const sizeTop = (values: readonly number[]): number => roundTop([1_000_000, ...values]);
const charts = {
  writesPerSecond: chart({ title: 'Writes', ...perSecond }),
  readsPerSecond: chart({ title: 'Reads', ...perSecond }),
  eventsPerSecond: chart({ title: 'Watch events', ...perSecond }),
  databaseBytes: chart({ title: 'Database', unit: '', textOf: humanBytes, topOf: sizeTop }),
};

const headline = new Headline();
const troubles = element('section', { class: 'troubles', 'aria-label': 'What needs attention' });
const members = element('tbody');
const facts = element('dl');
const happenings = element('ol');
const details = element(
  'div',
  { class: 'details' },
  element(
    'section',
    {},
    element('h2', {}, 'Members'),
    table(['Name', 'Role', 'Connection', 'Client URLs', 'Peer URLs'], members),
  ),
  element(
    'section',
    { class: 'charts', 'aria-label': 'Recent activity of this member' },
    ...Object.values(charts).map(({ node }) => node),
  ),
  topSection(() => login.headers),
  element(
    'div',
    { class: 'columns' },
    element('section', {}, element('h2', {}, 'This member'), facts),
    element('section', {}, element('h2', {}, 'Recent events'), happenings),
  ),
);

const login = new Login(() => ask());
details.hidden = true;
document.body.append(
  element('main', {}, headline.node, login.node, troubles, details, login.logout),
);

const ask = poll<MemberAnswer>(
  'page.json',
  (polled) => {
    document.body.classList.toggle('stale', polled.kind === 'silence');
    if (polled.kind === 'silence') return headline.silent('This member', polled.sinceMs);
    const { value } = polled;
    login.show(value.kind === 'health');
    details.hidden = value.kind === 'health';
    if (value.kind === 'health') showHealth(value);
    else showMember(value);
  },
  () => login.headers,
);

function chart(options: ChartOptions): Chart {
  return new Chart(options);
}

function showHealth({ isHealthy, reason }: HealthOnly): void {
  fill(troubles, [], () => []);
  headline.show({
    title: isHealthy ? 'Healthy' : 'Not healthy',
    tone: isHealthy ? 'well' : 'broken',
    detail: isHealthy ? 'Log in to see more.' : reason,
  });
}

function showMember(picture: MemberPageData): void {
  const self = picture.members.find(({ isSelf }) => isSelf);
  const name = self === undefined ? picture.id : nameOf(self);
  headline.show(verdictOf(picture), `As ${name} sees it`);
  fill(troubles, picture.troubles, () => picture.troubles.map(troubleNode));
  const rows = picture.members.map((member) => cellsOf(member, picture.nowMs));
  fill(members, rows, () => rows.map(rowOf));
  for (const [name, one] of Object.entries(charts)) {
    const { stepMs } = picture.history;
    const values = picture.history[name as keyof typeof charts];
    const hasLimit = name === 'databaseBytes' && picture.quotaBytes > 0;
    one.show({
      values,
      stepMs,
      nowMs: picture.nowMs,
      ...(hasLimit && { limit: picture.quotaBytes }),
    });
  }
  const pairs = factsOf(picture);
  fill(facts, pairs, () =>
    pairs.map(([term, text]) =>
      element('div', {}, element('dt', {}, term), element('dd', {}, text)),
    ),
  );
  fill(happenings, picture.happenings, () => eventNodes(picture.happenings));
}

function troubleNode({ tone, title, text, commands }: Trouble): HTMLElement {
  return element(
    'article',
    { class: tone },
    element('h2', {}, title),
    element('p', {}, text),
    ...(commands.length > 0 ? [element('pre', {}, commands.join('\n'))] : []),
  );
}

type Cells = {
  readonly name: string;
  /** The URL of that member's page; empty for the current member. */
  readonly page: string;
  readonly role: string;
  readonly isWell: boolean;
  readonly seen: string;
  readonly addresses: readonly [clients: string, members: string];
};

function cellsOf(member: ShownMember, nowMs: number): Cells {
  const { isSelf, isLeader, isLearner, answersSinceMs, clientUrls, peerUrls } = member;
  const isWell = answers(member);
  const role = isLearner ? 'Learner' : isLeader ? 'Leader' : 'Follower';
  const duration = answersSinceMs === undefined ? '' : durationText(nowMs - answersSinceMs);
  const seen = duration === '' ? 'Connected' : `Connected for ${duration}`;
  return {
    name: nameOf(member),
    page: isSelf ? '' : (clientUrls[0] ?? ''),
    // The current role of an unreachable member is unknown.
    role: isWell || isLearner ? role : '–',
    isWell,
    seen: isSelf ? 'This member' : isWell ? seen : 'Does not answer',
    addresses: [clientUrls.join(' '), peerUrls.join(' ')],
  };
}

function rowOf({ name, page, role, isWell, seen, addresses }: Cells): HTMLElement {
  return row(maybeLink(page, name), role, state(isWell, seen), ...addresses);
}

function factsOf(picture: MemberPageData): readonly (readonly [string, string])[] {
  const { databaseInUseBytes, quotaBytes, compactRevision } = picture;
  const percent = Math.round((100 * databaseInUseBytes) / quotaBytes);
  const quota = quotaBytes > 0 ? ` of ${humanBytes(quotaBytes)} allowed (${percent}%)` : '';
  return [
    ['Revision', countText(picture.revision)],
    ['Compacted up to', compactRevision > 0 ? countText(compactRevision) : 'never'],
    ['Keys', picture.keys === undefined ? 'unknown' : countText(picture.keys)],
    ['Leases', countText(picture.leases)],
    ['Watchers here', countText(picture.watchers)],
    ['Database in use', `${humanBytes(databaseInUseBytes)}${quota}`],
    ['Raft term', countText(picture.term)],
    ['Version', `etcd-ts ${picture.version}, as etcd ${picture.etcdVersion}`],
  ];
}

function eventNodes(list: readonly RecentEvent[]): readonly HTMLElement[] {
  if (list.length === 0) return [element('li', {}, 'Nothing since this member started.')];
  return list.map(({ atMs, text }) =>
    element('li', {}, element('time', {}, clockText(atMs)), ' ', text),
  );
}
