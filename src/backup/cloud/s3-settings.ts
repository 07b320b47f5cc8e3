import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { type CaSettings, endpointUrl, firstNonBlank, textFlag } from './settings.ts';

export type S3Settings = CaSettings & {
  /** Undefined means AWS, or the endpoint in the SDK's own configuration. */
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  /** Whether URLs have the form `endpoint/bucket/…` instead of `bucket.endpoint/…`. */
  readonly isPathStyle: boolean;
  /** Whether uploads carry the SDK's CRC32 instead of Content-MD5. */
  readonly sendsSdkChecksums: boolean;
  /**
   * The encryption fields of a request that creates an object. If there are none, the bucket's own
   * setting applies.
   */
  readonly encryption: {
    readonly ServerSideEncryption?: (typeof encryptions)[number];
    readonly SSEKMSKeyId?: string;
  };
};

const encryptions = ['AES256', 'aws:kms', 'aws:kms:dsse'] as const;
const caVariable = 'ETCD_TS_S3_CA';

export const s3Flags: readonly Flag[] = [
  { name: 's3-endpoint', type: 'text', about: 'URL of an S3-compatible server' },
  { name: 's3-region', type: 'text', about: 'Region of the bucket' },
  {
    name: 's3-path-style',
    type: 'bool',
    about: 'Put the bucket in the URL path; the default with a custom endpoint',
  },
  {
    name: 's3-cacert',
    type: 'text',
    about: 'CA certificates for verifying the S3 server',
  },
  { name: 's3-sse', type: 'text', about: `Server-side encryption: ${encryptions.join(', ')}` },
  {
    name: 's3-sse-kms-key-id',
    type: 'text',
    about: 'KMS key for server-side encryption; implies --s3-sse=aws:kms',
  },
];

/** Flags take precedence over the standard AWS variables. */
export function readS3Settings(flags: FlagValues, environment: Environment): S3Settings {
  const flag = (name: string): string | undefined => textFlag(flags, name);
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, AWS_REGION, AWS_DEFAULT_REGION } = environment;
  const endpoint = firstNonBlank(flag('s3-endpoint'), AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL);
  const region = firstNonBlank(flag('s3-region'), AWS_REGION, AWS_DEFAULT_REGION);
  const isOwn = endpoint !== undefined;
  if (isOwn) endpointUrl('S3', endpoint);
  const checksums = environment['AWS_REQUEST_CHECKSUM_CALCULATION'];
  return {
    endpoint,
    // Self-hosted servers rarely have regions, but every signature needs one.
    region: region ?? (isOwn ? 'us-east-1' : undefined),
    isPathStyle: flags.isGiven('s3-path-style') ? flags.isOn('s3-path-style') : isOwn,
    caFile: firstNonBlank(flag('s3-cacert'), environment['AWS_CA_BUNDLE']),
    caText: firstNonBlank(environment[caVariable]),
    sendsSdkChecksums: checksums?.toUpperCase() === 'WHEN_SUPPORTED',
    encryption: encryptionOf(flag('s3-sse'), flag('s3-sse-kms-key-id')),
  };
}

function encryptionOf(text?: string, keyId?: string): S3Settings['encryption'] {
  if (text === undefined && keyId === undefined) return {};
  const wanted = (text ?? 'aws:kms').toLowerCase();
  const kind = encryptions.find((one) => one.toLowerCase() === wanted);
  if (kind === undefined) {
    throw badArguments(`--s3-sse=${text} is not one of ${encryptions.join(', ')}`);
  }
  if (keyId === undefined) return { ServerSideEncryption: kind };
  if (kind === 'AES256') throw badArguments('--s3-sse=AES256 takes no KMS key: use aws:kms');
  return { ServerSideEncryption: kind, SSEKMSKeyId: keyId };
}
