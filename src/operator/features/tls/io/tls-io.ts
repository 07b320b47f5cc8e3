import { messageOf } from '../../../../base/text/error-text.ts';
import { readObject } from '../../../core/apply-objects.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { TooEarlyError } from '../../../kubernetes-client/kubernetes-client.ts';
import { peerSecretName } from '../../../resources/tls-names.ts';
import { userCertificatesOf } from '../../users/user-certificates.ts';
import { OperatorCertificate, readServerSecret, readTlsObjects } from './read-secrets.ts';

/** A Secret that could not be written is not retried for this long, so that later steps can run. */
const SECRET_RETRY_MS = 30_000;

export function tlsIo(context: Context): FeatureIo {
  const { platform, clock, isPassive } = context;
  const [server, peer] = [new OperatorCertificate(), new OperatorCertificate(peerSecretName)];
  const failures = new Map<string, { readonly why: string; readonly untilMs: number }>();
  return {
    async connect({ users }, { workloads, pods }) {
      const cluster = context.cluster();
      const isSecured =
        cluster.status?.tlsStages !== undefined || [...workloads, ...pods].some(({ tls }) => tls);
      const secrets = await (isPassive
        ? readServerSecret(platform.objects, cluster, isSecured)
        : readTlsObjects(platform.objects, cluster, isSecured, userCertificatesOf(cluster, users)));
      for (const certificate of [server, peer]) certificate.take(cluster, secrets);
      return { tls: secrets };
    },
    credentials(name) {
      const tls = server.for(context.cluster(), name);
      return { peerTls: peer.for(context.cluster(), name), ...(tls && { tls }) };
    },
    recall({ objects, tls }) {
      for (const [name, { untilMs }] of failures)
        if (untilMs <= clock.monotonicMs()) failures.delete(name);
      const unwritten = new Map([...failures].map(([name, { why }]) => [name, why]));
      const managed = (tls?.managed ?? []).map(readObject);
      return { objects: [...objects, ...managed], tls: tls && { ...tls, unwritten } };
    },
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
