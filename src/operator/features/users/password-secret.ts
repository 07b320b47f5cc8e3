import type { V1Secret } from '@kubernetes/client-node';
import type { Random } from '../../../base/random.ts';
import { apiVersion, type EtcdCluster } from '../../api/etcd-cluster.ts';
import { userKind } from '../../api/users/etcd-user.ts';
import type { SecretSource } from '../../core/observed/users.ts';
import { clusterLabels } from '../../resources/labels.ts';
import { pruneProtection } from '../../resources/prune-protection.ts';

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';
/** This length gives 190 bits of entropy. */
const passwordLength = 32;

/**
 * A Secret with a random password. For a built-in user, access-reconciler.ts sets the owner later.
 */
export function passwordSecret(
  cluster: EtcdCluster,
  { user, secret }: { readonly user: string; readonly secret: SecretSource },
  random: Random,
): V1Secret {
  const drawn = Array.from({ length: passwordLength }, () => letters[random.below(letters.length)]);
  const data = { username: user, [secret.key]: drawn.join('') };
  const encoded = Object.entries(data).map(([key, text]) => [
    key,
    Buffer.from(text).toString('base64'),
  ]);
  const owner = secret.generated?.owner;
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: {
      namespace: cluster.metadata.namespace,
      name: secret.name,
      labels: clusterLabels(cluster),
      annotations: pruneProtection(),
      ...(owner && { ownerReferences: [{ apiVersion, kind: userKind, ...owner }] }),
    },
    type: 'kubernetes.io/basic-auth',
    data: Object.fromEntries(encoded) as Record<string, string>,
  };
}
