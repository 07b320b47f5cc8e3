import type { Clock } from '../../base/clock.ts';
import type { ShownEvent } from '../../base/page/operator-state.ts';
import type { EtcdCluster } from '../api/etcd-cluster.ts';
import type { EventNote } from '../core/action.ts';
import { EventRecorder } from '../kubernetes-client/event-recorder.ts';

const kept = 20;

/** An event recorder that also keeps the latest events for the operator's page. */
export class RecentEventRecorder extends EventRecorder {
  readonly #clock: Clock;
  /** The latest events, newest first. */
  recent: readonly ShownEvent[] = [];

  constructor(...given: ConstructorParameters<typeof EventRecorder>) {
    super(...given);
    this.#clock = given[2];
  }

  override record(cluster: EtcdCluster, note: EventNote): Promise<void> {
    const { namespace, name } = cluster.metadata;
    const event = {
      atMs: this.#clock.wallMs(),
      isWarning: note.type === 'Warning',
      cluster: `${namespace}/${name}`,
      message: note.message,
    };
    const isSame = (one: ShownEvent): boolean =>
      one.cluster === event.cluster && one.message === event.message;
    // A recurring error takes only one line.
    this.recent = [event, ...this.recent.filter((one) => !isSame(one))].slice(0, kept);
    return super.record(cluster, note);
  }
}
