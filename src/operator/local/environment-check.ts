import { startupError } from '../api/cluster/etcd-options.ts';
import { serverFlags } from '../resources/server-flags.ts';
import { loopbackUrls } from './loopback-addresses.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns why members would not start with these options and the etcd variables that they inherit
 * from this process; undefined if they would.
 */
export function environmentProblem(
  etcdOptions: readonly string[],
  env: Environment,
): string | undefined {
  if ((env['ETCD_CONFIG_FILE'] ?? '') !== '') {
    return 'unset ETCD_CONFIG_FILE: the members would read that file and nothing else';
  }
  const urls = loopbackUrls(1, 0);
  const bootstrap = {
    initialCluster: [{ name: 'member', peerUrl: urls.peerUrl }],
    initialClusterState: 'new' as const,
    initialClusterToken: 'token',
  };
  const plan = { name: 'member', bootstrap, etcdOptions, ...urls };
  const flags = serverFlags(plan, {
    dataDir: 'data',
    listenPeerUrl: urls.peerUrl,
    listenClientUrl: urls.clientUrl,
    listenMetricsUrl: undefined,
  });
  const problem = startupError(flags, env);
  return problem === undefined ? undefined : `no member would start: ${problem}`;
}
