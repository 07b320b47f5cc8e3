import { resolveSrv } from 'node:dns/promises';
import { exitCodes, Failure } from '../failure.ts';

type Record = { readonly name: string; readonly port: number };

/** Looks up endpoints in a domain's SRV records, TLS endpoints first. */
export async function discoverEndpoints(
  domain: string,
  serviceName: string,
  resolve: (name: string) => Promise<readonly Record[]> = resolveSrv,
): Promise<readonly string[]> {
  const suffix = serviceName === '' ? '' : `-${serviceName}`;
  const errors: string[] = [];
  const lookUp = async (service: string, scheme: string): Promise<string[]> => {
    try {
      const records = await resolve(`_${service}${suffix}._tcp.${domain}`);
      return records.map(({ name, port }) => `${scheme}://${hostOf(name)}:${port}`);
    } catch (error) {
      errors.push((error as Error).message);
      return [];
    }
  };
  const secure = await lookUp('etcd-client-ssl', 'https');
  const plain = await lookUp('etcd-client', 'http');
  if (errors.length < 2) return [...secure, ...plain];
  throw new Failure(exitCodes.error, `dns lookup errors: ${errors.join(' and ')}`);
}

function hostOf(name: string): string {
  return name.replace(/\.$/, '');
}
