/** A value for another thread. The buffers in `moved` go with it, and all else is copied. */
export type ThreadMessage<T> = { readonly value: T; readonly moved: readonly ArrayBuffer[] };

/**
 * Work that a thread does in slices, which are short steps that the event loop asks for one by one.
 * It changes nothing, so the event loop can always redo it.
 */
export type Task<In, Out> = {
  readonly name: string;
  begin(): { slice(input: In): ThreadMessage<Out>; end?(): void };
};

/** Asks for a slice of the work `id`, or ends that work. */
export type TaskRequest =
  | { readonly kind: 'slice'; readonly id: number; readonly task: string; readonly input: unknown }
  | { readonly kind: 'end'; readonly id: number };

/**
 * Runs on the thread. Its first reply says that the thread has started, and each later reply is the
 * result of a slice.
 */
export function serveTasks(
  tasks: readonly Task<never, unknown>[],
  reply: (parcel: ThreadMessage<unknown>) => void,
): (order: TaskRequest) => void {
  const begun = new Map<number, ReturnType<Task<never, unknown>['begin']>>();
  reply({ value: undefined, moved: [] });
  return (order) => {
    if (order.kind === 'end') {
      begun.get(order.id)?.end?.();
      begun.delete(order.id);
      return;
    }
    const work = begun.get(order.id) ?? tasks.find(({ name }) => name === order.task)?.begin();
    if (work === undefined) throw new Error(`a thread has no task ${order.task}`);
    begun.set(order.id, work);
    reply(work.slice(order.input as never));
  };
}
