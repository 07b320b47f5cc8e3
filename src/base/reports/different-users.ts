/**
 * The message of the commands and the operator for a replica whose users differ from those of the
 * cluster that it copies.
 */

/** `left` describes the differences, and `fingerprint` is a digest of them. */
export function changedUsersText(fingerprint: string, left: string): string {
  return `the users differ: ${left}. To accept that, promote with --acknowledge-users=${fingerprint}`;
}
