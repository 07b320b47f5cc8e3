/**
 * The clouds that can hold backups. A cloud's SDK is loaded only when a location names that cloud.
 */
import type { Flag, FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import { azureFlags, readAzureSettings } from './azure-settings.ts';
import { gcsFlags, readGcsSettings } from './gcs-settings.ts';
import type { CloudLocation, ObjectService } from './object-service.ts';
import { readS3Settings, s3Flags } from './s3-settings.ts';

export type Cloud = {
  readonly scheme: string;
  /** The cloud's word for a bucket. */
  readonly bucketWord: string;
  readonly flags: readonly Flag[];
  readonly endpointFlag: string;
  /** The environment variables that hold the access keys. */
  readonly keys: string;
  /** Schemes that other tools use for this cloud. */
  readonly otherSchemes: readonly string[];
  open(
    location: CloudLocation,
    flags: FlagValues,
    environment: Environment,
  ): Promise<ObjectService>;
};

export const clouds: readonly Cloud[] = [
  {
    scheme: 's3',
    bucketWord: 'bucket',
    flags: s3Flags,
    endpointFlag: 's3-endpoint',
    keys: 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    otherSchemes: ['s3a'],
    async open(location, flags, environment) {
      const settings = readS3Settings(flags, environment);
      const { S3Service } = await import('./s3-service.ts');
      return new S3Service(location, settings, environment);
    },
  },
  {
    scheme: 'azblob',
    bucketWord: 'container',
    flags: azureFlags,
    endpointFlag: 'azure-endpoint',
    keys: 'AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY',
    otherSchemes: ['az', 'azure', 'abs', 'wasb', 'wasbs', 'abfs', 'abfss'],
    async open(location, flags, environment) {
      const settings = readAzureSettings(location, flags, environment);
      const { AzureService } = await import('./azure-service.ts');
      return new AzureService(location, settings, environment);
    },
  },
  {
    scheme: 'gs',
    bucketWord: 'bucket',
    flags: gcsFlags,
    endpointFlag: 'gcs-endpoint',
    keys: 'GOOGLE_APPLICATION_CREDENTIALS',
    otherSchemes: ['gcs'],
    async open(location, flags, environment) {
      const settings = readGcsSettings(location, flags, environment);
      const { GcsService } = await import('./gcs-service.ts');
      return new GcsService(location, settings, environment);
    },
  },
];

export const cloudFlags = clouds.flatMap(({ flags }) => flags);

export function urlSyntaxOf({ scheme, bucketWord }: Cloud): string {
  return `${scheme}://${bucketWord.toUpperCase()}/PREFIX/`;
}

/** Throws if a flag of another cloud is given. `fact` describes the destination in the message. */
export function refuseOtherFlags(flags: FlagValues, fact: string, own?: Cloud): void {
  for (const cloud of clouds) {
    const given = cloud.flags.find(({ name }) => flags.isGiven(name));
    if (given === undefined || cloud === own) continue;
    throw badArguments(`--${given.name} is for ${urlSyntaxOf(cloud)}, but ${fact}`);
  }
}
