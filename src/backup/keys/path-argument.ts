import { badArguments } from '../../command-support/failure.ts';
import type { Call } from '../../command-support/session/command.ts';
import { cloudUrlOf, refuseMistypedUrl, storeAt } from '../cloud/cloud-url.ts';
import { refuseOtherFlags } from '../cloud/clouds.ts';
import type { Store } from '../destination/store.ts';

export type CloudFile = { readonly store: Store; readonly name: string };

/**
 * The only argument of `export` and `import`: a local path, `-`, or an object in a cloud. With
 * `hasDestination`, the command also reads backups (`--from`), so cloud flags are allowed beside a
 * local path.
 */
export async function pathArgument(
  { args, flags, session }: Call,
  side: 'input' | 'output',
  hasDestination = false,
): Promise<string | CloudFile> {
  const [path = '', ...more] = args;
  if (path === '' || more.length > 0) throw badArguments(`give one file, or - for the ${side}`);
  const url = cloudUrlOf(path.trim());
  if (url !== undefined) {
    const at = url.key.lastIndexOf('/') + 1;
    const [key, name] = [url.key.slice(0, at), url.key.slice(at)];
    if (/^\.*$/.test(name)) throw badArguments(`${path} is a folder: give the name of a file`);
    return { store: await storeAt({ ...url, key }, flags, session.environment), name };
  }
  refuseMistypedUrl(path, 'file');
  if (/^[a-z][a-z\d+.-]+:\//i.test(path)) {
    throw badArguments(`${path} is not a local file: use a pipe, with - for the ${side}`);
  }
  if (!hasDestination) refuseOtherFlags(flags, `${path} is local`);
  return path;
}

export function pathText(path: string | CloudFile): string {
  return typeof path === 'string' ? path : path.store.location + path.name;
}
