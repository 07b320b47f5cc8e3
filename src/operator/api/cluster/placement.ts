import { durationPattern } from '../../../base/text/duration.ts';
import { flag, integer, object, operatorDefault, reported, text, time, toMs } from '../schema.ts';

const placement = object('Where members run, and what happens when their nodes fail.', {
  replaceAfter: operatorDefault(
    text(
      'How long a member may be on an unresponsive node, or have a volume that no node can reach, before ' +
        'it is replaced: 10m by default, or Never. Its claim is kept for recovery.keepDamagedVolumeFor.',
      {
        maxLength: 32,
        pattern: `^Never$|${new RegExp(durationPattern).source}`,
        expected: 'a duration such as 10m, or Never',
      },
    ),
    '10m',
  ),
  rebalance: operatorDefault(
    flag(
      'Whether a member is moved when one node or zone holds a majority without need. Default: true.',
    ),
    true,
  ),
  moveOffCordonedNodes: flag(
    'If true, a new member replaces one on a cordoned node, and drains wait for that. Meant for ' +
      'local volumes.',
  ).exactOptional(),
}).transform(({ replaceAfter, ...switches }) => ({
  replaceAfterMs: replaceAfter === 'Never' ? Infinity : toMs(replaceAfter),
  ...switches,
}));

export const placementFields = {
  spec: { placement: operatorDefault(placement, {}) },
  status: {
    placement: reported('The moves that were made since the members were last spread well.', {
      moves: integer('How many; each makes the pause before the next longer.'),
      lastMoveTime: time('When the last one began.'),
      moving: text(
        'The ID of the member that leaves once its successor has caught up.',
      ).exactOptional(),
    }).optional(),
  },
};
