import { messageOf } from '../../../../base/text/error-text.ts';
import { readObject } from '../../../core/apply-objects.ts';
import type { ObservedTls } from '../../../core/observed/tls.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { TooEarlyError } from '../../../kubernetes-client/kubernetes-client.ts';
import { peerSecretName } from '../../../resources/tls-names.ts';
import { userCertificatesOf } from '../../users/user-certificates.ts';
import { OperatorCertificate, readServerSecret, readTlsObjects } from './read-secrets.ts';

/** A Secret that could not be written is left alone this long, so that later steps can run. */
const SECRET_RETRY_MS = 30_000;

export function tlsIo(context: Context): FeatureIo {
  const { platform, clock, isPassive } = context;
  const [server, peer] = [new OperatorCertificate(), new OperatorCertificate(peerSecretName)];
  const failures = new Map<string, { readonly why: string; readonly untilMs: number }>();
  let secrets: ObservedTls | undefined;
  return {
    async connect({ users }, { workloads, pods }) {
      const cluster = context.cluster();
      const isSecured =
        cluster.status?.tlsStages !== undefined || [...workloads, ...pods].some(({ tls }) => tls);
      secrets = await (isPassive
        ? readServerSecret(platform.objects, cluster, isSecured)
        : readTlsObjects(platform.objects, cluster, isSecured, userCertificatesOf(cluster, users)));
      for (const certificate of [server, peer]) certificate.take(cluster, secrets);
    },
    credentials(name) {
      const tls = server.for(context.cluster(), name);
      return { peerTls: peer.for(context.cluster(), name), ...(tls && { tls }) };
    },
    observe({ objects }) {
      for (const [name, { untilMs }] of failures)
        if (untilMs <= clock.monotonicMs()) failures.delete(name);
      const unwritten = new Map([...failures].map(([name, { why }]) => [name, why]));
      const managed = (secrets?.managed ?? []).map(readObject);
      return { objects: [...objects, ...managed], tls: secrets && { ...secrets, unwritten } };
    },
    // The Secrets of every user would stay in memory between passes.
    end: () => (secrets = undefined),
    execute: {
      'write-secret': ({ secret }, byPlatform) =>
        byPlatform().catch((error: unknown) => {
          const failure = { why: messageOf(error), untilMs: clock.monotonicMs() + SECRET_RETRY_MS };
          if (!(error instanceof TooEarlyError)) failures.set(secret.name, failure);
          throw error;
        }),
    },
  };
}
