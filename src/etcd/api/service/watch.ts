import { Code, EtcdError } from '../../../proto/errors.ts';
import type { KeyRanges } from '../../state/auth/key-ranges.ts';
import type { WatchHub } from '../../state/watch/watch-hub.ts';
import type { WatchCreate, WatchSink, WatchStream } from '../../state/watch/watch-stream.ts';

import type { Access, ServiceCall } from './access.ts';

export type { WatchCreate, WatchStream };

const smallestKey = Uint8Array.of(0);

/** Checks permissions for watches and leaves everything else to `WatchHub`. */
export class WatchService {
  readonly #hub: WatchHub;
  readonly #access: Access;

  constructor(hub: WatchHub, access: Access) {
    this.#hub = hub;
    this.#access = access;
  }

  /** With authentication enabled, each new watch needs a permission check. */
  get needsPermission(): boolean {
    return this.#access.isEnabled;
  }

  /**
   * Returns etcd's error if the caller may not watch the range, otherwise undefined. An
   * open-ended range needs an open-ended permission.
   */
  async refusalOf(
    range: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
    call: ServiceCall,
  ): Promise<EtcdError | undefined> {
    try {
      const { auth, info } = await this.#access.asking(call);
      const key = range.key.length === 0 ? smallestKey : range.key;
      auth.checkPermitted(info, 'read', key, range.rangeEnd);
      return undefined;
    } catch (error) {
      // Without a leader the token could not be checked. Fail the whole stream, because a client
      // retries a failed stream, but not a refused watch.
      if (!(error instanceof EtcdError) || error.code === Code.unavailable) throw error;
      return error;
    }
  }

  readableBy(user: string | undefined): KeyRanges {
    return this.#access.readableBy(user);
  }

  open(sink: WatchSink): WatchStream {
    return this.#hub.openStream(sink);
  }
}
