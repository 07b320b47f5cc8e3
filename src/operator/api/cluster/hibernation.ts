import { flag, list, type Rule, text, texts } from '../schema.ts';

export const hibernationFields = {
  spec: {
    hibernate: flag(
      'Stops all members, the leader last. Volumes and membership stay, and false starts them again.',
    ).exactOptional(),
    fencedMembers: list(
      'Members that stay stopped with their volumes, for inspection. A fence that would cost the quorum is refused.',
      text('', { minLength: 1, maxLength: 63 }),
      9,
    ).exactOptional(),
  },
  status: { fencedMembers: texts('The members whose fence is in effect.').optional() },
};

type Stoppable = {
  readonly storageSpec: { readonly medium: string };
  readonly hibernate?: boolean;
  readonly fencedMembers?: readonly string[];
};

export const persistentStorageRule: Rule<Stoppable> = {
  rule:
    "self.storageSpec.medium != 'Memory' || (!(has(self.hibernate) && self.hibernate) && " +
    '(!has(self.fencedMembers) || size(self.fencedMembers) == 0))',
  message:
    'hibernate and fencedMembers need volumes: a stopped member would lose its in-memory data',
  holds: ({ storageSpec, hibernate, fencedMembers = [] }) =>
    storageSpec.medium !== 'Memory' || (hibernate !== true && fencedMembers.length === 0),
};
