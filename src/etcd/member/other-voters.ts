import type { Clock } from '../../base/clock.ts';
import type { Consensus } from '../consensus/consensus.ts';
import { confirmsRead, fetchServing, type ServingAnswer } from '../consensus/peer/peer-client.ts';
import type { PeerDialer } from '../consensus/peer/peer-dialer.ts';
import type { Member } from '../state/membership/member.ts';
import type { MemberSecurity } from './security.ts';

type OtherVotersParts = Pick<MemberSecurity, 'dialer' | 'clientPortDialer'> & {
  readonly config: { readonly electionTimeoutMs: number };
  readonly consensus: Pick<Consensus, 'memberId' | 'clusterId'>;
  readonly members: () => readonly Member[];
  readonly clock: Clock;
};

/** Asks the other voters `GET /serving`, which members with `--drain-when-unhealthy` answer. */
export class OtherVoters {
  readonly #parts: OtherVotersParts;
  /** The URLs whose answers are pending. Each gets one question at a time. */
  readonly #pending = new Set<string>();
  #toClientPorts: PeerDialer | undefined;

  constructor(parts: OtherVotersParts) {
    this.#parts = parts;
  }

  /** Also asks on the client ports, which may be reachable when the peer ports are not. */
  readonly ask = async (onServing: (id: bigint) => void): Promise<void> => {
    const { dialer, clientPortDialer } = this.#parts;
    const askAt = async (url: string, dialerOf: () => PeerDialer): Promise<void> => {
      if (this.#pending.has(url)) return;
      this.#pending.add(url);
      const answer = await this.#answerAt(url, dialerOf);
      this.#pending.delete(url);
      if (answer?.isServing === true) onServing(answer.memberId);
    };
    await Promise.all(
      this.#voters().flatMap(({ peerUrls, clientUrls }) => [
        ...peerUrls.map((url) => askAt(url, () => dialer)),
        ...clientUrls.map((url) => askAt(url, () => (this.#toClientPorts ??= clientPortDialer()))),
      ]),
    );
  };

  readonly doAllAnswer = async (): Promise<boolean> => {
    const { dialer } = this.#parts;
    const voters = this.#voters();
    const urls = voters.flatMap(({ peerUrls }) => peerUrls);
    const answers = await Promise.all(urls.map((url) => this.#answerAt(url, () => dialer)));
    return voters.every(({ id }) => answers.some((answer) => answer?.memberId === id));
  };

  readonly ids = (): readonly bigint[] => this.#voters().map(({ id }) => id);

  /**
   * Whether this voter can take a damaged member's place. A voter that does not implement
   * `/serving` has reported no damage either, and only has to confirm a read. Only the peer ports
   * are asked, because the leadership moves over them.
   */
  readonly serves = async (id: bigint): Promise<boolean> => {
    const { consensus, dialer, clock, config } = this.#parts;
    const { clusterId } = consensus;
    const servesAt = async (url: string): Promise<void> => {
      const signal = clock.timeout(2 * config.electionTimeoutMs);
      const answer = await fetchServing(url, signal, dialer);
      const isServing =
        typeof answer === 'string'
          ? answer === 'unknown' && (await confirmsRead(url, clusterId, signal, dialer))
          : answer.isServing && answer.memberId === id && answer.clusterId === clusterId;
      if (!isServing) throw new Error('the member does not serve');
    };
    const urls = this.#voters().find((voter) => voter.id === id)?.peerUrls ?? [];
    return await Promise.any(urls.map(servesAt)).then(
      () => true,
      () => false,
    );
  };

  close(): void {
    this.#toClientPorts?.close();
  }

  #voters(): readonly Member[] {
    const { members, consensus } = this.#parts;
    return members().filter(({ id, isLearner }) => id !== consensus.memberId && !isLearner);
  }

  /** A URL may lead to a load balancer, to this member or to another cluster, so the ids decide. */
  async #answerAt(url: string, dialerOf: () => PeerDialer): Promise<ServingAnswer | undefined> {
    const { consensus, clock, config } = this.#parts;
    const signal = clock.timeout(2 * config.electionTimeoutMs);
    try {
      const answer = await fetchServing(url, signal, dialerOf());
      if (typeof answer === 'string') return undefined;
      const isOther = answer.memberId !== consensus.memberId;
      return isOther && answer.clusterId === consensus.clusterId ? answer : undefined;
    } catch {
      return undefined;
    }
  }
}
