/**
 * Parses the URL of the bucket that holds backups, such as `s3://bucket/prefix/`, and explains
 * common typos.
 */
import type { FlagValues } from '../../command-line/flag-values.ts';
import { badArguments } from '../../command-support/failure.ts';
import type { Environment } from '../../command-support/session/global-flags.ts';
import type { Store } from '../destination/store.ts';
import { type Cloud, clouds, refuseOtherFlags, urlSyntaxOf } from './clouds.ts';
import { ObjectStore } from './object-store.ts';

export type CloudUrl = { readonly cloud: Cloud; readonly bucket: string; readonly key: string };

export const locationKinds = `folders, ${clouds.map(({ scheme }) => `${scheme}://`).join(', ')}`;

const serverName = /:\d*$|\.amazonaws\.com$|\.blob\.core\.\w+\.\w+$|^storage\.googleapis\.com$/;

/** Returns undefined unless the text begins with a cloud's scheme. */
export function cloudUrlOf(text: string): CloudUrl | undefined {
  const [, scheme, bucket = '', key = ''] = /^(\w+):\/\/([^/]*)\/*(.*)$/s.exec(text) ?? [];
  const cloud = clouds.find((one) => one.scheme === scheme?.toLowerCase());
  if (cloud === undefined) return undefined;
  const form = urlSyntaxOf(cloud);
  if (bucket.includes('@')) throw badArguments(`${form} takes no login: set ${cloud.keys}`);
  if (/[?&]sig=/.test(text)) {
    throw badArguments(`${form} takes no SAS token: set AZURE_STORAGE_SAS_TOKEN`);
  }
  if (bucket === '' || /\s/.test(bucket)) {
    throw badArguments(`${text} names no ${cloud.bucketWord}: ${form}`);
  }
  if (serverName.test(bucket)) {
    const remedy = `write ${form}, and the server as --${cloud.endpointFlag}`;
    throw badArguments(`${text} names a server: ${remedy}`);
  }
  return { cloud, bucket, key };
}

/** Opens the store of the folder `key`. */
export async function storeAt(
  { cloud, bucket, key }: CloudUrl,
  flags: FlagValues,
  environment: Environment,
): Promise<Store> {
  const prefix = `/${key}`.replace(/\/*$/, '/').slice(1);
  const location = `${cloud.scheme}://${bucket}/${prefix}`;
  refuseOtherFlags(flags, `the destination is ${location}`, cloud);
  return new ObjectStore(location, await cloud.open({ bucket, prefix }, flags, environment));
}

/**
 * Refuses a mistyped URL. It would otherwise be taken for a local folder or file, which is lost
 * with the machine.
 */
export function refuseMistypedUrl(text: string, local: 'folder' | 'file'): void {
  const url = /^(?:s3:)?https?:\//i.test(text) ? URL.parse(text.replace(/^s3:/i, '')) : null;
  if (url !== null)
    throw badArguments(`a bucket is not named by its URL: write ${suggestedUrl(url)}`);
  const shown = text.replace(/\?.*/s, ''); // A query may be a SAS token.
  const typed = shown.replace(/^arn:aws[\w-]*:s3:::/i, 's3:/');
  const [, word = '', marks = '', rest = ''] = /^(\w+)([:;][/\\]*|\/\/)(.*)$/s.exec(typed) ?? [];
  const scheme = word.toLowerCase();
  const other = clouds.find(({ otherSchemes }) => otherSchemes.includes(scheme));
  if (other !== undefined && marks.startsWith(':/')) {
    throw badArguments(`${scheme}:// is another tool's name: write ${urlSyntaxOf(other)}`);
  }
  const cloud = clouds.find((one) => one.scheme === scheme);
  if (cloud === undefined) return;
  const meant = rest === '' ? urlSyntaxOf(cloud) : `${scheme}://${rest}`;
  const remedy = `write ${meant} for a ${cloud.bucketWord}, ./${shown} for a ${local}`;
  throw badArguments(`${shown} is not a destination: ${remedy}`);
}

function suggestedUrl({ hostname, origin, pathname }: URL): string {
  const path = pathname === '/' ? '/BUCKET/PREFIX/' : pathname;
  const inHost = (scheme: string, [, bucket]: RegExpExecArray): string =>
    bucket === undefined ? `${scheme}:/${path}` : `${scheme}://${bucket}${pathname}`;
  const aws = /^(?:(.+)\.)?s3(?:[.-][\w.-]+)?\.amazonaws\.com$/.exec(hostname);
  if (aws !== null) return inHost('s3', aws);
  const google = /^(?:(.+)\.)?storage\.(?:googleapis|cloud\.google)\.com$/.exec(hostname);
  if (google !== null) return inHost('gs', google);
  const [, account, suffix] = /^(\w+)\.blob\.(core\..+)$/.exec(hostname) ?? [];
  if (account === undefined) return atOtherServer(origin, path);
  const endpoint = suffix === 'core.windows.net' ? '' : ` --azure-endpoint=${origin}`;
  return `--azure-account=${account}${endpoint} azblob:/${path.replace('BUCKET', 'CONTAINER')}`;
}

/** An emulator is recognized by its usual port or path. Any other server probably speaks S3. */
function atOtherServer(origin: string, path: string): string {
  const [, account = '', rest] = /^\/([^/]*)\/*(.*)$/.exec(path) ?? [];
  if (origin.endsWith(':10000') || account === 'devstoreaccount1') {
    const [name, container] = account === 'BUCKET' ? ['ACCOUNT', ''] : [account, rest];
    const flags = `--azure-account=${name} --azure-endpoint=${origin}/${name}`;
    return `${flags} azblob://${container || 'CONTAINER/PREFIX/'}`;
  }
  const inApi = /^\/storage\/v1\/b(\/[^/]+)(?:\/o\b)?/;
  if (origin.endsWith(':4443') || inApi.test(path)) {
    return `--gcs-endpoint=${origin} gs:/${path.replace(inApi, '$1')}`;
  }
  return `--s3-endpoint=${origin} s3:/${path}`;
}
