/** How the commands and the operator say that a replica's users differ from its source's. */

/** `left` is a report's `usersLeft`, which a follower or a member of 0.8 leaves empty. */
export function differentUsersText(left: string): string {
  return left || "the source's users or roles have changed since the seed (make the same changes)";
}

export function changedUsersText(fingerprint: string, left: string): string {
  const advice = `To accept that, promote with --acknowledge-users=${fingerprint}`;
  return `the users differ: ${differentUsersText(left)}. ${advice}`;
}
