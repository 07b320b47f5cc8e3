/**
 * No revision is used for two different writes, except as docs/reference/guarantees.md says. In the
 * model every log entry is a write, so a revision is a log index plus the bumps so far.
 */
import {
  revisionBump,
  revisionFloorAt,
  timedBumpVariable,
} from '../../../src/base/revision-bump.ts';
import type { Pod, Volume } from './objects.ts';

export function revisionOf(volume: Volume | undefined): number {
  return (volume?.index ?? 0) + (volume?.bumps ?? 0);
}

export class Revisions {
  /** False in a world that counts revisions itself, and whose people revert volumes. */
  areModelled = true;
  /** The highest revision that a client may have seen. */
  #served = 0;

  /** The backup may be from the cluster's first moment. `backup restore` reads its own clock. */
  restore(volume: Volume, { manifest }: Pod, nowMs: number): void {
    const containers = manifest.spec?.initContainers ?? [];
    const args = containers.flatMap((one) => one.args ?? []);
    const bump = valueOf(args, '--bump-revision');
    const isTimed = containers.some(({ env }) =>
      env?.some((one) => one.name === timedBumpVariable),
    );
    const floor = isTimed && bump > 0 ? revisionFloorAt(nowMs) : 0;
    if (this.areModelled) volume.bumps = Math.max(floor, valueOf(args, '--bump-from')) + bump;
  }

  recover(volume: Volume, { manifest }: Pod): void {
    const args = manifest.spec?.containers.flatMap((one) => one.args ?? []) ?? [];
    const from = Math.max(revisionOf(volume), valueOf(args, '--force-new-cluster-bump-from'));
    if (this.areModelled) volume.bumps = from + revisionBump - volume.index;
  }

  /** A seed gives the cluster's own history up for that of its source. */
  beginHistory(): void {
    this.#served = 0;
  }

  /** Clients come from a source that has reached this revision. */
  noteServed(revision: number): void {
    this.#served = Math.max(this.#served, revision);
  }

  /** Notes a write. Returns whether its revision is one that clients have passed. */
  isRepeated(revision: number): boolean {
    const isRepeated = this.areModelled && revision <= this.#served;
    this.#served = revision;
    return isRepeated;
  }
}

function valueOf(args: readonly string[], flag: string): number {
  return Number(args.find((one) => one.startsWith(`${flag}=`))?.slice(flag.length + 1) ?? 0);
}
