/** The operator's own streams to the members. It neither reconciles nor sends ForgetLeader. */
import { readFileSync } from 'node:fs';
import { systemClock } from '../../../src/base/clock.ts';
import { FailoverStreams } from '../../../src/operator/member-client/failover-streams.ts';
import { TlsContexts } from '../../../src/operator/member-client/member-channel.ts';
import { MemberClient } from '../../../src/operator/member-client/member-client.ts';
import { UserTokens } from '../../../src/operator/member-client/user-tokens.ts';
import type { CertificateFiles } from '../../support/network/certificates.ts';
import { until } from '../../support/until.ts';

/** The members, and the operator's files and login for them. */
export type OperatorAccess = CertificateFiles & {
  readonly ca: string;
  readonly user?: { readonly name: string; readonly password: string };
  readonly clusterId: bigint | undefined;
  readonly members: readonly Readonly<Record<'name' | 'peerUrl' | 'clientUrl', string>>[];
};

/** Resolves once every member has reported. The streams stay open until `running` is disposed. */
export async function startOperator(
  { ca, cert, key, user, clusterId, members }: OperatorAccess,
  running: AsyncDisposableStack,
): Promise<void> {
  const read = (path: string): string => readFileSync(path, 'utf8');
  const tls = { caBundle: read(ca), certificate: read(cert), key: read(key) };
  const credentials = { tls: { ...tls, serverName: 'localhost' }, ...(user && { user }) };
  const [tokens, contexts] = [new UserTokens(), new TlsContexts()];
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
