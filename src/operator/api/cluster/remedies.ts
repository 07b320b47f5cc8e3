/** The commands that the status suggests when the operator cannot fix a cluster itself. */
import { list, type Parsed, reported, text } from '../schema.ts';

const remedy = reported('', {
  cause: text('What is wrong, in one word.'),
  problem: text('What is wrong, for people. The remedies of one problem have the same text.'),
  member: text('The member that has the problem, if it is one.').optional(),
  object: text('What the command acts on, as KIND/NAME.'),
  action: text('What the command is for, and what to check or change.'),
  command: text('The command to run. Words in capitals are placeholders.'),
});

export type RemedyStatus = Parsed<typeof remedy>;

/** Without an object, the command acts on the EtcdCluster. */
export type Remedy = Omit<RemedyStatus, 'object'> & { readonly object?: string | undefined };

/** A remedy that takes its problem, and by default its cause, from the message that it follows. */
export type Suggestion = Pick<Remedy, 'action' | 'command'> & Partial<Remedy>;

export const remedyFields = {
  spec: {},
  status: {
    remedies: list(
      'What a person can do now. A Stalled cluster has at least one.',
      remedy,
    ).optional(),
  },
};

/** How a message gives a remedy. The command comes last, so that it can be copied. */
export function formatRemedy({ action, command }: Suggestion): string {
  return `${action}: ${command}`;
}
