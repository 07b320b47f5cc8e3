import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import {
  type Answer,
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  type Packet,
  RECURSION_AVAILABLE,
  RECURSION_DESIRED,
} from 'dns-packet';

export type SrvTarget = { readonly host: string; readonly port: number };
type Records = Readonly<Record<string, readonly SrvTarget[]>>;

const TTL_SECONDS = 60;
/** The response code NXDOMAIN. */
const NO_SUCH_NAME = 3;

/**
 * Answers SRV queries over UDP on loopback and resolves their targets to loopback. It knows no
 * other names.
 */
export class DnsServer implements AsyncDisposable {
  readonly #socket: Socket;
  readonly address: string;

  /** `answers` sees every question, and may have it dropped. */
  static async start(
    records: Records,
    answers: (name: string, isForIpv4: boolean, id: number) => boolean = () => true,
  ): Promise<DnsServer> {
    const socket = createSocket('udp4', (bytes, from) => {
      const query = decode(bytes);
      const [question] = query.questions ?? [];
      const name = question?.name.toLowerCase() ?? '';
      if (!answers(name, question?.type === 'A', query.id ?? 0)) return;
      socket.send(answerTo(query, name, records), from.port, from.address);
    });
    socket.bind(0, '127.0.0.1');
    await once(socket, 'listening');
    return new DnsServer(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.address = `127.0.0.1:${socket.address().port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await new Promise<void>((resolve) => this.#socket.close(() => resolve()));
  }
}

function answerTo({ id, questions = [] }: Packet, name: string, records: Records): Buffer {
  const type = questions[0]?.type;
  const isTarget = Object.values(records).some((all) => all.some(({ host }) => host === name));
  const found: Answer[] = [];
  for (const { host, port } of type === 'SRV' ? (records[name] ?? []) : [])
    found.push({ type: 'SRV', name, ttl: TTL_SECONDS, data: { target: host, port } });
  if (type === 'A' && isTarget) found.push({ type, name, ttl: TTL_SECONDS, data: '127.0.0.1' });
  const code = records[name] === undefined && !isTarget ? NO_SUCH_NAME : 0;
  const flags = AUTHORITATIVE_ANSWER | RECURSION_DESIRED | RECURSION_AVAILABLE | code;
  return encode({ type: 'response', id, flags, questions, answers: found });
}
