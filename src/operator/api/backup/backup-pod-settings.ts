import type * as z from 'zod';
import { kubernetesObject, kubernetesTypes } from '../kubernetes-types.ts';
import { containerResources, podAdditionFields, podMetadata } from '../pod-fields.ts';
import { omitUndefined, type Parsed } from '../schema.ts';

/**
 * The settings of a pod that saves a backup, backs up continuously or restores. Fields that are not
 * given are absent.
 */
export type BackupPodSettings = Parsed<z.ZodObject<ReturnType<typeof podSettingFields>>>;

/** `standard` is a sentence about the default, which is appended to the descriptions. */
export function podSettingFields(
  standard = '',
  contextText = 'The pod context, merged over that of the members.',
) {
  return {
    ...podAdditionFields(standard),
    resources: containerResources<object>(
      `Requests and limits of the container, ephemeral-storage among them.${standard}`,
    ).exactOptional(),
    securityContext: kubernetesObject<object>(
      contextText,
      kubernetesTypes.podSecurity,
    ).exactOptional(),
    podMetadata: podMetadata(`Labels and annotations of the pod.${standard}`).exactOptional(),
  };
}

const settingNames = Object.keys(podSettingFields()) as readonly (keyof BackupPodSettings)[];

/**
 * Picks the pod settings out of an object that has other fields too. Returns undefined if no
 * setting is given.
 */
export function podSettingsOf(fields: BackupPodSettings): BackupPodSettings | undefined {
  const settings = omitUndefined(
    Object.fromEntries(settingNames.map((name) => [name, fields[name]])),
  );
  return Object.keys(settings).length === 0 ? undefined : settings;
}
