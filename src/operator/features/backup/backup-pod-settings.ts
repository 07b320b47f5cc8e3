import type * as z from 'zod';
import { containerResources, podMetadata } from '../../api/pod-fields.ts';
import { given, name, type Parsed } from '../../api/schema.ts';

/** How a pod that saves, streams or restores runs. Fields that are not given are absent. */
export type BackupPodSettings = Parsed<z.ZodObject<ReturnType<typeof podSettingFields>>>;

/** `standard` is a sentence on the default, if there is one. */
export function podSettingFields(standard = '') {
  return {
    serviceAccountName: name(
      'Service account for workload identity at the destination. The pod gets no token for the ' +
        `API server.${standard}`,
    ).exactOptional(),
    resources: containerResources<object>(
      `Requests and limits of the container, ephemeral-storage among them.${standard}`,
    ).exactOptional(),
    podMetadata: podMetadata(`Labels and annotations of the pod.${standard}`).exactOptional(),
  };
}

/** Picks the settings from among other fields; undefined if none is given. */
export function podSettingsOf(fields: BackupPodSettings): BackupPodSettings | undefined {
  const { serviceAccountName, resources, podMetadata } = fields;
  const settings = given({ serviceAccountName, resources, podMetadata });
  return Object.keys(settings).length === 0 ? undefined : settings;
}
