import { humanBytes } from '../../text/human-bytes.ts';
import { countText, listText } from '../format.ts';
import type { OperatorState, ShownCluster, ShownEvent } from '../operator-state.ts';
import type { Verdict } from '../verdict.ts';
import { clockText, element, fill } from './elements.ts';
import { Headline } from './headline.ts';
import { poll } from './polling.ts';
import { row, state, table } from './table.ts';

/** The operator's page: the clusters it manages, unhealthy ones first. */

const columns = ['Member', 'Role', 'State', 'Database', 'Revision'];
const headline = new Headline();
const clusters = element('div', { class: 'clusters' });
const events = element('ol');
const details = element(
  'div',
  { class: 'details' },
  clusters,
  element('section', {}, element('h2', {}, 'Recent events'), events),
);
document.body.append(element('main', {}, headline.node, details));
details.hidden = true;

poll<OperatorState>('page.json', (polled) => {
  document.body.classList.toggle('stale', polled.kind === 'silence');
  if (polled.kind === 'silence') return headline.silent('The operator', polled.sinceMs);
  const picture = polled.value;
  details.hidden = picture.state !== 'acts';
  const { namespaces, version } = picture;
  const where = namespaces.length === 0 ? 'all namespaces' : listText(namespaces);
  headline.show(verdictOf(picture), `Operator of etcd-ts ${version} for ${where}`);
  fill(clusters, [picture.clusters, picture.moreClusters], () => [
    ...picture.clusters.map(clusterNode),
    ...(picture.moreClusters > 0 ? [`and ${countText(picture.moreClusters)} more`] : []),
  ]);
  fill(events, picture.events, () => eventNodes(picture.events));
});

function verdictOf({ state, clusters: all, moreClusters }: OperatorState): Verdict {
  if (state === 'waits') {
    return { tone: 'well', title: 'Ready to take over', detail: 'Another pod is active.' };
  }
  if (state === 'starts') {
    return { tone: 'look', title: 'Starting', detail: 'It is loading objects from Kubernetes.' };
  }
  const count = all.length + moreClusters;
  if (count === 0) {
    return { tone: 'well', title: 'No clusters yet', detail: 'Apply an EtcdCluster.' };
  }
  const inTrouble = all.filter(({ tone }) => tone !== 'well');
  if (inTrouble.length === 0) {
    const title =
      count === 1 ? 'The cluster is healthy' : `All ${countText(count)} clusters are healthy`;
    return { tone: 'well', title, detail: '' };
  }
  const tone = inTrouble.some((one) => one.tone === 'broken') ? 'broken' : 'look';
  const are = inTrouble.length === 1 ? 'is' : 'are';
  const title = `${inTrouble.length} of ${countText(count)} clusters ${are} not healthy`;
  return { tone, title, detail: listText(inTrouble.slice(0, 5).map(titleOf)) };
}

function clusterNode(cluster: ShownCluster): HTMLElement {
  const { tone, phase, readyMembers, wantedMembers, version } = cluster;
  const facts = [
    `${readyMembers} of ${wantedMembers} members ready`,
    ...(version === '' ? [] : [`etcd ${version}`]),
  ];
  const conditions = cluster.conditions.map(({ reason, message }) =>
    element('p', { class: 'condition' }, element('strong', {}, reason), `: ${message}`),
  );
  return element(
    'section',
    { class: tone },
    element('h2', {}, titleOf(cluster)),
    element('p', {}, element('span', { class: `state ${tone}` }, phase), `: ${facts.join(', ')}`),
    ...conditions,
    ...(cluster.members.length > 0
      ? [table(columns, element('tbody', {}, ...cluster.members.map(memberRow)))]
      : []),
  );
}

function titleOf({ namespace, name }: ShownCluster): string {
  return `${namespace}/${name}`;
}

/** A value of 0 means that it has not been reported yet. */
function memberRow(member: ShownCluster['members'][number]): HTMLElement {
  const { name, role, isHealthy, phase, revision, databaseBytes } = member;
  const size = databaseBytes === 0 ? '–' : humanBytes(databaseBytes);
  return row(
    name,
    role === 'unknown' ? '–' : role,
    state(isHealthy, phase),
    size,
    revision === 0 ? '–' : countText(revision),
  );
}

function eventNodes(list: readonly ShownEvent[]): readonly HTMLElement[] {
  if (list.length === 0) return [element('li', {}, 'Nothing since this operator started.')];
  return list.map(({ atMs, cluster, message }) =>
    element(
      'li',
      {},
      element('time', {}, clockText(atMs)),
      element('span', {}, element('strong', {}, cluster), ` ${message}`),
    ),
  );
}
