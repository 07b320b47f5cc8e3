import { silentLog } from '../../base/log.ts';
import type { DataDir } from '../bootstrap/data-dir.ts';
import type { Config } from '../config/config.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import { isSecured, type MemberUrl, peerAddress } from '../config/urls.ts';
import { isLockedByAnother } from '../db/file-locks.ts';
import type { Disk } from '../io/disk.ts';
import type { ListenAddress } from '../transport/listen.ts';
import { PortMux } from '../transport/port-mux.ts';
import { cannotServe, clientPortsOf, portsOf } from './client-ports.ts';

/**
 * Before a first start writes anything, it listens once wherever the member is to listen, and ends
 * that again: a wrong address, an occupied port or a missing certificate makes no data directory
 * with the flags of that start, and leaves etcd's as it was. Throws what the ports would.
 */
export async function tryPortsAtFirst(config: Config, dir: DataDir, disk: Disk): Promise<void> {
  if (await dir.hasState(disk)) return;
  // An etcd that runs on this data has the ports, too; the takeover says the former.
  if (isLockedByAnother(dir.etcdDatabase)) return;
  await tryPorts(config);
}

async function tryPorts(config: Config): Promise<void> {
  const { security, sharesPorts, http, listenClientUrls, listenMetricsUrls } = config;
  // What the member makes itself is made later.
  const peerTls = security.peerAutoTls ? undefined : security.peers;
  const clientTls = security.clientAutoTls ? undefined : security.clients;
  const { probes, clients, gateways } = clientPortsOf({
    clientUrls: listenClientUrls,
    httpUrls: http.listenUrls,
    metricsUrls: listenMetricsUrls,
    sharesPorts,
  });
  // All at once: they must not be in each other's way either.
  const open: PortMux[] = [];
  try {
    for (const { address, urls } of portsOf(config.listenPeerUrls, peerAddress, sharesPorts)) {
      open.push(await listen(address, urls, peerTls));
    }
    for (const { address, urls, text } of [...probes, ...clients, ...gateways]) {
      try {
        open.push(await listen(address, urls, clientTls));
      } catch (cause) {
        throw cannotServe(text, cause);
      }
    }
  } finally {
    await Promise.all(open.map((port) => port.close()));
  }
}

function listen(
  address: ListenAddress,
  urls: readonly MemberUrl[],
  tls: TlsSettings | undefined,
): Promise<PortMux> {
  const isPlain = tls === undefined || !urls.some(isSecured);
  return PortMux.listen(
    address,
    { http1: (socket) => void socket.destroy() },
    isPlain ? { kind: 'plain' } : { kind: 'tls', tls, log: silentLog },
  );
}
