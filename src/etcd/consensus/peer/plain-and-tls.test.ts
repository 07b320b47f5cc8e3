import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { configOf } from '../../../../test/support/member/parsed-command.ts';
import { CertificateAuthority } from '../../../../test/support/network/certificates.ts';
import {
  message,
  type PeerMember,
  startPeerMember,
} from '../../../../test/support/network/peer-member.ts';
import { until } from '../../../../test/support/until.ts';
import { silentLog } from '../../../base/log.ts';
import { MessageType } from '../../../proto/generated/raftpb.ts';
import { PeerDialer } from './peer-dialer.ts';

test('while a cluster changes to TLS one port takes plain and secured members', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'peers-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const authority = new CertificateAuthority(folder);
  const { cert, key } = authority.issue('peer', 'member', ['127.0.0.1']);
  const files = Object.entries({ cert, key, 'trusted-ca': authority.file });
  const tls = configOf(files.map(([name, file]) => `--peer-${name}-file=${file}`)).security.peers;
  const startChanging = (id: bigint): Promise<PeerMember> => {
    const dialer = new PeerDialer({ tls, log: silentLog });
    return startPeerMember(id, {}, 0, 7n, { tls, isPlainToo: true, dialer });
  };
  const [here, there] = [await startChanging(1n), await startChanging(2n)];
  const plain = await startPeerMember(3n);
  for (const { transport } of [here, there, plain]) t.after(() => transport.stop());
  const secured = (url: string): string => url.replace('http:', 'https:');
  const addresses = [
    { id: 1n, peerUrls: [here.url] },
    { id: 2n, peerUrls: [secured(there.url)] },
    { id: 3n, peerUrls: [plain.url] },
  ];
  for (const { transport } of [here, there]) transport.setPeers(addresses, () => false);
  // Without certificates it can only dial plain URLs.
  const plainAddresses = addresses.map(({ id }, at) => ({
    id,
    peerUrls: [[here, there, plain][at]?.url ?? ''],
  }));
  plain.transport.setPeers(plainAddresses, () => false);
  for (const from of [here, there, plain]) {
    for (const to of [here, there, plain]) {
      if (from === to) continue;
      const vote = { type: MessageType.MsgVote, from: from.id, to: to.id, term: 9 };
      await until(`a vote of ${from.id} at ${to.id}`, () => {
        from.transport.send([message(vote)]);
        return to.stepped.some((one) => one.from === from.id);
      });
    }
  }
});
