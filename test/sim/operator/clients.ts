/** Applications that never follow a change. They must hold up nothing but an awaited rotation. */
import type { ClientSummary } from '../../../src/base/reports/client-summary.ts';
import type { World } from './cluster-model.ts';
import type { Pod } from './objects.ts';

/** Every protocol that the member serves has a client, and every trusted CA an expired one. */
export function clientsOf({ cluster }: World, { tls }: Pod): ClientSummary {
  const stage = tls?.client ?? 'plain';
  const plain = { usesTls: false, hasLogin: true, user: 'shop', addresses: ['10.1.0.1'] };
  const secured = (cluster.status?.tlsAuthorities?.client?.trusted ?? []).map((authority) => ({
    ...plain,
    usesTls: true,
    certificate: tls?.clientCertAuth
      ? { commonName: 'shop', authority, notBeforeSeconds: 0, notAfterSeconds: 1 }
      : undefined,
  }));
  return { groups: [...(stage === 'tls' ? [] : [plain]), ...(stage === 'plain' ? [] : secured)] };
}
