import type { KubernetesObject } from '@kubernetes/client-node';
import { fieldManager } from '../resources/names.ts';
import type { ApiVerbs } from './kubernetes-client.ts';
import type { ObjectName, Resource } from './resources.ts';

/**
 * Transfers the fields that a tool like Velero has written to the operator's field manager.
 * Otherwise a later apply could change these fields, but never remove any.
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
