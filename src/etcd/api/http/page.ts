import type { IncomingHttpHeaders } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { asksForPage, dataHeaders, pageHeaders } from '../../../base/page/http-rules.ts';
import type { HealthOnly } from '../../../base/page/member-page-data.ts';
import { EtcdError } from '../../../proto/errors.ts';
import type { Access, ServiceCall } from '../service/access.ts';
import { type HealthOptions, healthProblem } from './health.ts';
import { methodNotAllowed, notFound } from './text-response.ts';

export interface PageSource {
  /** Returns a MemberPageData as JSON. */
  json(): string;
}

export type PageOptions = {
  readonly source: PageSource;
  readonly access: Pick<Access, 'isEnabled' | 'requireUser'>;
};

/** etcd does not use this path. */
const dataPath = '/page.json';

/**
 * Serves the status page at `/` to clients that ask for HTML; all others get etcd's response. The
 * page is read-only and depends on this member alone.
 */
export function registerPage(app: FastifyInstance, page: PageOptions, health: HealthOptions): void {
  app.get('/', async (request, reply) => {
    if (!asksForPage(request.headers.accept)) return notFound(reply);
    const { memberPage } = await import('../../../base/page/generated/member-page.ts');
    return reply
      .headers(pageHeaders(memberPage.policy))
      .type('text/html; charset=utf-8')
      .send(memberPage.html);
  });
  app.all(dataPath, async (request, reply) => {
    if (request.method !== 'GET') return methodNotAllowed(reply);
    const mayLook = await hasRights(page.access, request.headers);
    const json = mayLook ? page.source.json() : JSON.stringify(await healthOnly(health));
    return reply.headers(dataHeaders).type('application/json').send(Buffer.from(json));
  });
}

/** Any authenticated user may see the page, since MemberList and Status reveal the same data. */
async function hasRights(
  access: PageOptions['access'],
  sent: IncomingHttpHeaders,
): Promise<boolean> {
  if (!access.isEnabled) return true;
  // Certificates are ignored, as in the gateway: all clients of a proxy would share its identity.
  const call: ServiceCall = {
    metadata: (name) => (name === 'authorization' ? sent.authorization : undefined),
    viaGateway: true,
  };
  try {
    await access.requireUser(call);
    return true;
  } catch (error) {
    if (error instanceof EtcdError) return false;
    throw error;
  }
}

async function healthOnly(options: HealthOptions): Promise<HealthOnly> {
  const reason = await healthProblem(options, new URLSearchParams());
  return { kind: 'health', isHealthy: reason === undefined, reason: reason ?? '' };
}
