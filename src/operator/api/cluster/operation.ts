/**
 * The status of operations, which are changes to a cluster's members, such as scaling or a restart.
 * core/operations/ acts on this status.
 */
import { list, openEnum, type Parsed, reported, text, time } from '../schema.ts';

const operation = (description: string) =>
  reported(description, {
    kind: openEnum('What is done.', [
      'Hibernate',
      'Restore',
      'Bootstrap',
      'Recover',
      'Fence',
      'Repair',
      'Rebuild',
      'Takeover',
      'Rollback',
      'Replace',
      'Scale',
      'Update',
      'Move',
      'Defragment',
      'Promote',
    ]),
    cause: text('Why, in one word.'),
    member: text('The member that it is about, if there is one.').optional(),
    memberID: text('The ID of that member, in hexadecimal.').optional(),
    successor: text('The member that joins.').optional(),
    phase: openEnum('Its phase.', [
      'Waiting',
      'Joining',
      'Leaving',
      'Stopping',
      'Starting',
      'Verifying',
    ]),
    startTime: time('When it was requested.'),
    deadline: time(
      'When the phase must be over. The operation is then undone, or the cluster is Stalled.',
    ).optional(),
    message: text('What it does or waits for.'),
  });

export type Operation = Parsed<ReturnType<typeof operation>>;
export type OperationKind = Operation['kind'];
export type OperationPhase = Operation['phase'];

export const operationFields = {
  spec: {},
  status: {
    operation: operation('The active operation; absent when idle.').optional(),
    queuedOperations: list(
      'The operations that wait behind it, the most urgent first.',
      operation(''),
    ).optional(),
  },
};
