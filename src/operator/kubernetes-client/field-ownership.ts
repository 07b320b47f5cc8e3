import type { KubernetesObject } from '@kubernetes/client-node';
import { fieldManager } from '../resources/names.ts';
import type { ApiVerbs } from './kubernetes-client.ts';
import type { ObjectName, Resource } from './resources.ts';

/**
 * Makes the fields that a tool like Velero has written count as applied by the operator. Otherwise
 * a later apply could change them, but never remove one.
 */
export async function takeFieldOwnership(
  client: ApiVerbs<'get'>,
  resource: Resource,
  at: ObjectName,
) {
  const live = await client.get<KubernetesObject>(resource, at);
  const entries = live?.metadata?.managedFields ?? [];
  if (entries.some(({ manager, operation }) => manager === fieldManager && operation === 'Apply'))
    return {};
  const creator = entries.find(
    ({ subresource, fieldsV1 }) =>
      !subresource && ('f:spec' in (fieldsV1 ?? {}) || 'f:data' in (fieldsV1 ?? {})),
  );
  const ours = { manager: fieldManager, operation: 'Apply' };
  return (
    creator && {
      managedFields: entries.map((one) => (one === creator ? Object.assign({}, one, ours) : one)),
    }
  );
}
