/**
 * Remedies: the commands that the status suggests when the operator cannot fix a cluster itself.
 */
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

/** A suggested command. If `object` is absent, the command acts on the EtcdCluster. */
export type Remedy = Omit<RemedyStatus, 'object'> & { readonly object?: string | undefined };

/**
 * A remedy that is appended to a message. That message becomes its `problem`, and the message's
 * reason is its default `cause`.
 */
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

/** Formats a remedy for a message. The command comes last, so that it is easy to copy. */
export function formatRemedy({ action, command }: Suggestion): string {
  return `${action}: ${command}`;
}
