/**
 * Reads the ConfigMap with the quotas of key prefixes, and the usage that the members have counted.
 */
import { shortened } from '../../../../base/text/shortened.ts';
import { Code } from '../../../../proto/errors.ts';
import { methods } from '../../../../proto/generated/descriptors.ts';
import { readObject } from '../../../core/apply-objects.ts';
import type { Observed } from '../../../core/observed.ts';
import type { Context, FeatureIo } from '../../../feature.ts';
import { SECRET_READ_MS } from '../../../kubernetes-client/kubernetes-client.ts';
import { resources } from '../../../kubernetes-client/resources.ts';
import type { MemberCalls } from '../../../member-client/member-client.ts';
import { belongsTo } from '../../../resources/labels.ts';
import { quotaConfigMapName } from '../../../resources/quota-file.ts';
import { servingNames } from '../../maintenance/io/read-contents.ts';
import type { MemberQuotas, ObservedQuotas } from '../observed.ts';
import { hasQuotas, readUsage } from '../usage.ts';

const errorLengthMax = 512;

export function quotasIo(context: Context): FeatureIo {
  const { clientOf } = context.members;
  return {
    async observe(soFar) {
      if (!hasQuotas(context.cluster())) return {};
      const [{ configMap, objects }, ...answers] = await Promise.all([
        readConfigMap(context),
        ...servingNames(soFar).map((name) => readMember(name, clientOf(name))),
      ]);
      const quotas = { configMap, members: answers.flatMap((one) => one ?? []) };
      return { quotas, objects: [...soFar.objects, ...objects] };
    },
  };
}

/** The ConfigMap is read by name, because the operator may not list ConfigMaps. */
async function readConfigMap(
  context: Context,
): Promise<Pick<ObservedQuotas, 'configMap'> & Pick<Observed, 'objects'>> {
  const cluster = context.cluster();
  const at = { namespace: cluster.metadata.namespace, name: quotaConfigMapName(cluster) };
  try {
    const limit = AbortSignal.timeout(SECRET_READ_MS);
    const found = await context.platform.objects.get(resources.configMap, at, limit);
    if (found && !belongsTo(cluster, found)) return { configMap: 'foreign', objects: [] };
    return { configMap: 'read', objects: found ? [readObject(found)] : [] };
  } catch (error) {
    context.log.warn('could not read the ConfigMap of the quotas', { ...context.named, error });
    return { configMap: 'unread', objects: [] };
  }
}

async function readMember(
  name: string,
  client: MemberCalls | undefined,
): Promise<MemberQuotas | undefined> {
  return await client?.read(methods.Top.Quotas, {}).then(
    ({ quotas, fileError }) => ({
      name,
      usages: quotas.map(readUsage),
      fileError: shortened(fileError, errorLengthMax),
    }),
    ({ code }: { readonly code?: unknown }) =>
      code === Code.unimplemented ? { name, usages: undefined, fileError: '' } : undefined,
  );
}
