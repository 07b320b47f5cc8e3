import { type Picture, type PictureMember, quorumOf, voters } from '../model/picture.ts';

/** Safety checks before any change to a member. All of them need a confirmed list. */

/** The first unhealthy voter other than `except`. While there is one, no member is disturbed. */
export function disturbedVoter(
  picture: Picture,
  except: PictureMember | undefined,
): PictureMember | undefined {
  return voters(picture).find((member) => member !== except && !member.health.isHealthy);
}

/** Whether the healthy voters are still a quorum after removing this member. */
export function canRemove(picture: Picture, member: PictureMember): boolean {
  if (member.isLearner) return true;
  const others = voters(picture).filter((one) => one !== member);
  return others.length > 0 && healthyCount(others) >= quorumOf(others.length);
}

/** Whether the healthy voters are a quorum after promoting this learner. */
export function canPromote(picture: Picture, learner: PictureMember): boolean {
  const after = [...voters(picture), learner];
  return learner.health.isHealthy && healthyCount(after) >= quorumOf(after.length);
}

/** Whether enough voters are healthy to add a learner and later promote it. */
export function canAdd(picture: Picture): boolean {
  const present = voters(picture);
  return healthyCount(present) + 1 >= quorumOf(present.length + 1);
}

/** Picks the next leader: a healthy voter, preferably updated, with the most advanced log. */
export function transferee(picture: Picture, from: PictureMember): PictureMember | undefined {
  const able = voters(picture).filter((member) => member !== from && member.health.isHealthy);
  return able.sort(
    (a, b) =>
      Number(b.isUpdated) - Number(a.isUpdated) ||
      (b.report?.raftIndex ?? 0) - (a.report?.raftIndex ?? 0) ||
      (a.ordinal ?? Infinity) - (b.ordinal ?? Infinity),
  )[0];
}

function healthyCount(members: readonly PictureMember[]): number {
  return members.filter(({ health }) => health.isHealthy).length;
}
