/** The etcd version whose API is served. Clients use it to decide which features are available. */
export const servedEtcdVersion = '3.7.0';

/** The version of etcd-ts; `npm run gen` copies it from package.json. */
export const etcdTsVersion = '0.10.0';

/** The newest format of a data directory that this release opens. */
export const dataFormat = 4;

/** The server's exit code for data of a newer format: EX_DATAERR of sysexits.h. */
export const newerFormatExitCode = 65;

/** The output of `--version`: etcd's four lines, then ours. Test frameworks parse the first. */
export function versionText(platform: string, arch: string, nodeVersion: string): string {
  const goArch = arch === 'x64' ? 'amd64' : arch;
  return [
    `etcd Version: ${servedEtcdVersion}`,
    'Git SHA: none',
    `Go Version: none (Node.js ${nodeVersion})`,
    `Go OS/Arch: ${platform}/${goArch}`,
    `etcd-ts Version: ${etcdTsVersion}`,
    '',
  ].join('\n');
}
