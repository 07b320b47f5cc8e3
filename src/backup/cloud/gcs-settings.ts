import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { CloudLocation } from './object-service.ts';
import { type CaSettings, endpointUrl, firstNonBlank, textFlag } from './settings.ts';

export type ServiceAccountKey = {
  readonly type: 'service_account';
  readonly client_email: string;
  readonly private_key: string;
};

export type GcsSettings = CaSettings & {
  /** The scheme, host and port of the server. Undefined means Google's own server. */
  readonly endpoint: string | undefined;
  /** Undefined means Google's Application Default Credentials. */
  readonly key: ServiceAccountKey | undefined;
};

export const gcsFlags: readonly Flag[] = [
  {
    name: 'gcs-endpoint',
    type: 'text',
    about: 'URL of Google Cloud Storage, if it is not storage.googleapis.com',
  },
  { name: 'gcs-cacert', type: 'text', about: 'Extra CA certificates for verifying Google' },
];

/**
 * This variable holds the key itself, so that a container can take it from a Secret without a
 * volume.
 */
const keyVariable = 'ETCD_TS_GCS_CREDENTIALS';

export function readGcsSettings(
  { bucket }: CloudLocation,
  flags: FlagValues,
  environment: Environment,
): GcsSettings {
  // The SDK puts the name into a URL as it is.
  if (!/^[a-z\d][a-z\d._-]{1,220}[a-z\d]$/.test(bucket)) {
    const rule = 'at least 3 lower-case letters, digits, dots, hyphens and underscores';
    throw badArguments(`${bucket} is not the name of a Cloud Storage bucket: ${rule}`);
  }
  const flagged = textFlag(flags, 'gcs-endpoint');
  const emulator = environment['STORAGE_EMULATOR_HOST'];
  const [endpoint, other = endpoint] = [flagged, emulator].flatMap((text) =>
    text === undefined ? [] : originOf(text),
  );
  // With two different endpoints, the SDK would send some requests to each of them.
  if (other !== endpoint) throw badArguments('give either --gcs-endpoint or STORAGE_EMULATOR_HOST');
  const keyText = firstNonBlank(environment[keyVariable]);
  return {
    endpoint,
    key: keyText === undefined ? undefined : keyOf(keyText),
    caFile: textFlag(flags, 'gcs-cacert'),
    caText: firstNonBlank(environment['ETCD_TS_GCS_CA']),
  };
}

function originOf(text: string): string {
  const { origin, pathname } = endpointUrl('Cloud Storage', text);
  if (/^(?:\/storage\/v1)?\/?$/.test(pathname)) return origin;
  throw badArguments(`the Cloud Storage endpoint takes no path: write ${origin}`);
}

/**
 * Accepts only a service account's key. Other kinds of credentials name files, programs and URLs,
 * and the author of a Secret must not be able to choose those.
 */
function keyOf(text: string): ServiceAccountKey {
  let key: Partial<ServiceAccountKey> | undefined;
  try {
    key = JSON.parse(text) as typeof key;
  } catch {
    // The error is dropped, because the parser's message would quote the key.
  }
  if (key?.type === 'service_account' && key.client_email && key.private_key) {
    return key as ServiceAccountKey;
  }
  throw badArguments(
    `${keyVariable} (a Secret's credentials.json) is not the JSON key of a service account; ` +
      'for other credentials, set GOOGLE_APPLICATION_CREDENTIALS to their file',
  );
}
