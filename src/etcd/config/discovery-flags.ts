import { type Flag, flagsOf } from './flag.ts';

const clustering = flagsOf('Clustering');

/** Flags for discovering the initial members without a static list. */
export const discoveryFlags: readonly Flag[] = [
  clustering('discovery-token', 'string', '', 'Name of the new cluster at the discovery service.'),
  clustering(
    'discovery-endpoints',
    'list',
    '',
    'Endpoints of the discovery service, an etcd cluster.',
  ),
  clustering('discovery-dial-timeout', 'duration', '2s', 'Timeout for the discovery login.'),
  clustering('discovery-request-timeout', 'duration', '5s', 'Timeout for a discovery request.'),
  clustering('discovery-keepalive-time', 'duration', '2s', 'Idle time before pinging the service.'),
  clustering('discovery-keepalive-timeout', 'duration', '6s', 'Timeout for such a ping.'),
  clustering(
    'discovery-insecure-transport',
    'bool',
    'true',
    'No TLS to endpoints without a scheme, unless certificates are named.',
  ),
  clustering(
    'discovery-insecure-skip-tls-verify',
    'bool',
    'false',
    "Skip verifying the discovery service's certificate; for tests.",
  ),
  clustering('discovery-cert', 'string', '', 'Client certificate for the discovery service.'),
  clustering('discovery-key', 'string', '', 'Key of that certificate.'),
  clustering('discovery-cacert', 'string', '', 'CA file for the discovery service.'),
  clustering('discovery-user', 'string', '', 'User of the discovery service.'),
  clustering('discovery-password', 'string', '', 'Password of that user.'),
  clustering('discovery-fallback', 'fallback', 'exit', "What a failed discovery does: 'exit'."),
  clustering('discovery-srv', 'string', '', 'DNS domain whose SRV records name the first members.'),
  clustering('discovery-srv-name', 'string', '', 'Suffix of the names of those records.'),
];
