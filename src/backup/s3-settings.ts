import type { Flag } from '../ctl/command.ts';
import { badArguments } from '../ctl/failure.ts';
import type { FlagValues } from '../ctl/flag-values.ts';
import type { Environment } from '../ctl/global-flags.ts';

export type S3Place = {
  readonly bucket: string;
  /** Ends with a slash, unless it is empty. */
  readonly prefix: string;
};

export type S3Settings = {
  /** Undefined means AWS, or the endpoint in the SDK's own configuration. */
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  /** `endpoint/bucket/…` and not `bucket.endpoint/…`. */
  readonly isPathStyle: boolean;
  readonly authorityFile: string | undefined;
  /** CA certificates as text, so that a container can take them from an optional Secret key. */
  readonly authorityText: string | undefined;
};

const authorityVariable = 'ETCD_TS_S3_CA';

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
];

/** `s3://bucket/prefix/` */
export function parseS3Place(text: string): S3Place {
  const found = /^s3:\/\/([^/]+)\/*(.*?)\/*$/s.exec(text);
  if (found === null) throw badArguments(`${text} names no bucket: s3://BUCKET/PREFIX/`);
  const [, bucket = '', prefix = ''] = found;
  return { bucket, prefix: prefix === '' ? '' : `${prefix}/` };
}

/** Flags take precedence over the standard AWS variables. */
export function readS3Settings(flags: FlagValues, environment: Environment): S3Settings {
  const first = (...texts: readonly (string | undefined)[]): string | undefined =>
    texts.find((text) => text !== undefined && text !== '');
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, AWS_REGION, AWS_DEFAULT_REGION } = environment;
  const endpoint = first(flags.text('s3-endpoint'), AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL);
  const region = first(flags.text('s3-region'), AWS_REGION, AWS_DEFAULT_REGION);
  const isOwn = endpoint !== undefined;
  return {
    endpoint,
    // Self-hosted servers rarely have regions, but every signature needs one.
    region: region ?? (isOwn ? 'us-east-1' : undefined),
    isPathStyle: flags.isGiven('s3-path-style') ? flags.isOn('s3-path-style') : isOwn,
    authorityFile: first(flags.text('s3-cacert'), environment['AWS_CA_BUNDLE']),
    authorityText: first(environment[authorityVariable]),
  };
}
