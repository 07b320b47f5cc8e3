const annotateCommand = /kubectl annotate --overwrite etcdcluster -n \S+ \S+ (\S+)=(\S+)/g;

/** Rewrites a status's kubectl advice as an edit to the manifest. */
export function inManifestWords(message: string, file: string): string {
  const place = file === '-' ? 'the manifest' : file;
  return message.replace(
    annotateCommand,
    (_, key: string, word: string) =>
      `write ${key}: "${word}" below metadata.annotations in ${place}`,
  );
}
