import { silentLog } from '../../base/log.ts';
import type { Config } from '../config/config.ts';
import type { TlsSettings } from '../config/tls-settings.ts';
import type { ListenAddress } from '../config/urls.ts';
import { isSecured, type MemberUrl, peerAddress } from '../config/urls.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';
import type { Disk } from '../storage/file-system/disk.ts';
import { isLockedByAnother } from '../storage/file-system/file-locks.ts';
import { PortMux } from '../transport/port-mux.ts';
import { clientPortsOf, listenError, portsOf } from './client-ports.ts';

/**
 * Opens and closes every port once before a first start writes anything. A wrong address, a busy
 * port or a missing certificate then neither creates a data directory with bad flags nor touches
 * etcd's. Throws the errors that the real ports would.
 */
export async function preflightPorts(config: Config, dir: DataDir, disk: Disk): Promise<void> {
  if (await dir.hasState(disk)) return;
  // A Go etcd that is running on this data also holds the ports. The conversion of its data
  // directory, which comes later, reports that more clearly.
  if (isLockedByAnother(dir.etcdDatabase)) return;
  await tryPorts(config);
}

async function tryPorts(config: Config): Promise<void> {
  const { security, sharesPorts, http, listenClientUrls, listenMetricsUrls } = config;
  // Self-signed certificates are generated later.
  const peerTls = security.peerAutoTls ? undefined : security.peers;
  const clientTls = security.clientAutoTls ? undefined : security.clients;
  const { probes, clients, gateways } = clientPortsOf({
    clientUrls: listenClientUrls,
    httpUrls: http.listenUrls,
    metricsUrls: listenMetricsUrls,
    sharesPorts,
  });
  // Keep all ports open together, to detect conflicts between them too.
  const open: PortMux[] = [];
  try {
    for (const { address, urls } of portsOf(config.listenPeerUrls, peerAddress, sharesPorts)) {
      open.push(await listen(address, urls, peerTls));
    }
    for (const { address, urls, text } of [...probes, ...clients, ...gateways]) {
      try {
        open.push(await listen(address, urls, clientTls));
      } catch (cause) {
        throw listenError(text, cause);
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
