/** How the commands and the operator say that a replica's users differ from its source's. */

/** `left` is a report's `usersLeft`. */
export function changedUsersText(fingerprint: string, left: string): string {
  return `the users differ: ${left}. To accept that, promote with --acknowledge-users=${fingerprint}`;
}
