/** The operator's own streams to the members. It neither reconciles nor sends ForgetLeader. */
import { readFileSync } from 'node:fs';
import { systemClock } from '../../../src/base/clock.ts';
import { FailoverStreams } from '../../../src/operator/member-client/failover-streams.ts';
import { TlsContexts } from '../../../src/operator/member-client/member-channel.ts';
import { MemberClient } from '../../../src/operator/member-client/member-client.ts';
import { UserTokens } from '../../../src/operator/member-client/user-tokens.ts';
import { until } from '../../support/until.ts';
import { type RideCluster, rootUser } from './cluster.ts';

/** Resolves once every member has reported. The streams stay open until `running` is disposed. */
export async function startOperator(
  cluster: RideCluster,
  running: AsyncDisposableStack,
): Promise<void> {
  const read = (path: string): string => readFileSync(path, 'utf8');
  const { cert, key } = cluster.ca.issue('operator', '', []);
  const tls = { caBundle: read(cluster.ca.file), certificate: read(cert), key: read(key) };
  const credentials = { tls: { ...tls, serverName: 'localhost' }, user: rootUser };
  const clusterId = (await cluster.node('witness').client.status()).header?.clusterId;
  const [tokens, contexts] = [new UserTokens(), new TlsContexts()];
  const members = cluster.nodes.map(({ member }) => member);
  const streams = new FailoverStreams(
    systemClock,
    ({ memberName, endpoint }) => {
      const peerUrl = members.find(({ name }) => name === memberName)?.peerUrl ?? '';
      const expected = () => ({ peerUrl, clusterId });
      const client = new MemberClient(endpoint, expected, () => credentials, tokens, contexts);
      return running.adopt(client, () => client.close());
    },
    { onChange: () => {}, onTick: () => {} },
  );
  streams.setTargets(
    members.map(({ name, clientUrl }) => ({
      memberName: name,
      podUid: name,
      endpoint: clientUrl,
    })),
  );
  running.defer(() => streams.setTargets([]));
  await until('every member reports to the operator', () => streams.isStable);
}
