import { Resolver } from 'node:dns/promises';
import type { Log } from '../../../base/log.ts';
import { LookupError, nameLookup } from '../../../base/net/name-lookup.ts';
import type { Config } from '../../config/config.ts';
import { type NamedPeerUrls, parseInitialCluster } from '../../config/urls.ts';

/** The DNS lookups that discovery needs. */
export type DnsResolver = {
  /** Targets of a name's SRV records, in the order to use them. */
  services(name: string): Promise<readonly { readonly name: string; readonly port: number }[]>;
  address(host: string): Promise<string>;
};

/** Looks up SRV records on `servers`, if any. Addresses always come from the system resolver. */
export function systemResolver(servers: readonly string[]): DnsResolver {
  const resolver = new Resolver();
  if (servers.length > 0) resolver.setServers(servers);
  return {
    services: async (name) => {
      const records = await resolver.resolveSrv(name);
      return records.sort((a, b) => a.priority - b.priority);
    },
    // Go prefers the IPv4 address when a host has both.
    address: async (host) => (await nameLookup.addresses(host))[0] ?? host,
  };
}

/**
 * Finds the initial members in a domain's SRV records: `_etcd-server-ssl._tcp` for https and
 * `_etcd-server._tcp` for http. The record with this member's advertised address is the member
 * itself. Records carry no names, so the others are called `0`, `1`, ….
 */
export async function dnsCluster(
  config: Config,
  domain: string,
  serviceName: string,
  names: DnsResolver,
  log: Log,
): Promise<readonly NamedPeerUrls[]> {
  const suffix = serviceName === '' ? '' : `-${serviceName}`;
  const found: string[] = [];
  const problems: string[] = [];
  for (const [scheme, service] of [
    ['https', `etcd-server-ssl${suffix}`],
    ['http', `etcd-server${suffix}`],
  ] as const) {
    try {
      found.push(...(await membersOf(config, scheme, service, domain, names)));
    } catch (error) {
      problems.push((error as Error).message);
    }
    log.info(`get cluster for ${service} SRV`, {
      'service-scheme': scheme,
      'service-name': service,
      'server-name': config.name,
      'discovery-srv': domain,
      'advertise-peer-urls': config.initialAdvertisePeerUrls,
      'found-cluster': found,
    });
  }
  if (problems.length > 0) log.warn('failed to resolve during SRV discovery', { error: problems });
  const refusal = (problem: string): Error =>
    new Error(`error setting up initial cluster: ${problem}`);
  if (found.length === 0) throw refusal(problems.join('\n'));
  const cluster = parseInitialCluster(found.join(','));
  if (!cluster.ok) throw refusal(cluster.error);
  if (!cluster.value.some(({ name }) => name === config.name)) {
    throw refusal(`cannot find local etcd member ${JSON.stringify(config.name)} in SRV records`);
  }
  return cluster.value;
}

/** Returns `name=url` for every record. Throws if no record is usable. */
async function membersOf(
  config: Config,
  scheme: 'http' | 'https',
  service: string,
  domain: string,
  names: DnsResolver,
): Promise<readonly string[]> {
  const own = new Map<string, string>();
  for (const url of config.initialAdvertisePeerUrls) {
    const { hostname, port } = new URL(url);
    own.set(await addressOf(hostname, Number(port), names), url);
  }
  const queried = (reason: string, cause?: unknown): Error =>
    new Error(`error querying DNS SRV records for _${service} ${reason}`, { cause });
  let records: Awaited<ReturnType<DnsResolver['services']>>;
  try {
    records = await names.services(`_${service}._tcp.${domain}`);
  } catch (cause) {
    throw queried(`lookup _${service}._tcp.${domain}: ${reasonOf(cause)}`, cause);
  }
  const members: string[] = [];
  let problem = `lookup _${service}._tcp.${domain}: no records`;
  let unnamed = 0;
  for (const { name: target, port } of records) {
    const host = target.replace(/\.$/, '');
    const url = `${scheme}://${host.includes(':') ? `[${host}]` : host}:${port}`;
    try {
      const ownUrl = own.get(await addressOf(host, port, names));
      const name = ownUrl === undefined || config.name === '' ? `${unnamed++}` : config.name;
      if (ownUrl === undefined || ownUrl.startsWith(`${scheme}:`)) members.push(`${name}=${url}`);
      else {
        problem =
          `bootstrap at ${url} from DNS for ${service} has scheme mismatch ` +
          `with expected peer ${ownUrl}`;
      }
    } catch (error) {
      problem = error instanceof LookupError ? error.message : `lookup ${host}: ${reasonOf(error)}`;
    }
  }
  if (members.length === 0) throw queried(problem);
  return members;
}

async function addressOf(host: string, port: number, names: DnsResolver): Promise<string> {
  return `${await names.address(host)} ${port}`;
}

function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code === 'ENOTFOUND' || code === 'ENODATA' ? 'no such host' : message;
}
