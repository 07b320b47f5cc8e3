import type { IncomingHttpHeaders } from 'node:http';
import type { FastifyInstance } from 'fastify';
import { asksForPage, dataHeaders, pageHeaders } from '../../../base/page/http-rules.ts';
import type { HealthOnly } from '../../../base/page/member-picture.ts';
import { EtcdError } from '../../errors.ts';
import type { Access, ServiceCall } from '../../service/access.ts';
import { type HealthOptions, healthProblem } from './health.ts';
import { notFound, refuse } from './plain-answer.ts';

export interface PageSource {
  /** A MemberPicture. */
  json(): string;
}

export type PageOptions = {
  readonly source: PageSource;
  readonly access: Pick<Access, 'isEnabled' | 'requireUser'>;
};

/** Where etcd has nothing. */
const dataPath = '/page.json';

/**
 * One page for people. It is for clients that ask for a page: to every other one `/` is what it is
 * in etcd. It changes nothing and needs nothing but this member.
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
    if (request.method !== 'GET') return refuse(reply);
    const mayLook = await hasRights(page.access, request.headers);
    const json = mayLook ? page.source.json() : JSON.stringify(await healthOnly(health));
    return reply.headers(dataHeaders).type('application/json').send(Buffer.from(json));
  });
}

/** Those of any user, as for the member list and the status, which tell the same. */
async function hasRights(
  access: PageOptions['access'],
  sent: IncomingHttpHeaders,
): Promise<boolean> {
  if (!access.isEnabled) return true;
  // As in the gateway a certificate names no user: a proxy would lend its own to everybody.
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
