import type { FastifyInstance } from 'fastify';
import { etcdTsVersion, servedEtcdVersion } from '../../../version.ts';
import { methodNotAllowed } from './text-response.ts';

export interface VersionSource {
  /** `3.7.0`, or undefined before the cluster has agreed on one. */
  clusterVersion(): string | undefined;
  storageVersion(): string | undefined;
}

/** The body of /version, for clients and peers: etcd's three fields in order, then our own. */
export function versionJson(source: VersionSource, server: string = servedEtcdVersion): string {
  return JSON.stringify({
    etcdserver: server,
    etcdcluster: source.clusterVersion() ?? 'not_decided',
    storage: source.storageVersion() ?? 'unknown',
    server: `etcd-ts/${etcdTsVersion}`,
  });
}

export function registerVersion(app: FastifyInstance, source: VersionSource): void {
  app.all('/version', (request, reply) => {
    if (request.method !== 'GET') return methodNotAllowed(reply);
    // The body is sent as bytes, or the framework would add a charset that etcd does not send.
    const body = Buffer.from(versionJson(source));
    return reply.header('content-type', 'application/json').send(body);
  });
}
