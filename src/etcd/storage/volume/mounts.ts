/** The fields of a /proc/self/mountinfo line that identify a file system. */
export type Mount = {
  /** `major:minor` of the device. */
  readonly device: string;
  readonly mountPoint: string;
  readonly fileSystem: string;
  /** The mount source: a device, `server:/export`, or an arbitrary name. */
  readonly source: string;
};

/**
 *   36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue
 *   id parent device root mount-point options tags… - type source super-options   (proc(5))
 *
 * Lines in another format are skipped. The kernel may add fields but keeps the ones read here.
 */
export function parseMounts(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    const [before = '', after = ''] = line.split(' - ', 2);
    const [, , device, , mountPoint] = before.split(' ');
    const [fileSystem, source = ''] = after.split(' ');
    if (device === undefined || mountPoint === undefined || !fileSystem) return [];
    const place = { device, mountPoint: unescaped(mountPoint), source: unescaped(source) };
    return [{ ...place, fileSystem }];
  });
}

/** The mount containing an absolute, symlink-free path. Of stacked mounts the last one wins. */
export function mountOf(mounts: readonly Mount[], path: string): Mount | undefined {
  let found: Mount | undefined;
  for (const mount of mounts) {
    const { mountPoint } = mount;
    const isIn = path === mountPoint || mountPoint === '/' || path.startsWith(`${mountPoint}/`);
    if (isIn && mountPoint.length >= (found?.mountPoint.length ?? 0)) found = mount;
  }
  return found;
}

/** Decodes mountinfo's octal escapes for whitespace and backslashes. */
function unescaped(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, octal: string) =>
    String.fromCharCode(Number.parseInt(octal, 8)),
  );
}
