/** A command's context: its settings, its output and its connections to the cluster. */

import { userAgentVariable } from '../../base/reports/client-summary.ts';
import type { Deadline } from '../../client/channel.ts';
import { Connection, type ConnectionSettings } from '../../client/connection.ts';
import { parseEndpoint } from '../../client/endpoint.ts';
import type { FlagValues } from '../../command-line/flag-values.ts';
import { exitCodes, Failure } from '../failure.ts';
import { type Answer, type OutputFormat, outputFormats, showAnswer } from '../terminal/answer.ts';
import type { Input } from '../terminal/input.ts';
import type { Output } from '../terminal/output.ts';
import type { Environment } from './global-flags.ts';
import { readOtherTls, readTls } from './tls.ts';

export type Surroundings = {
  readonly environment: Environment;
  readonly output: Output;
  readonly input: Input;
  /**
   * A cluster that the caller, the kubectl plugin, has already found. Flags may still choose other
   * credentials.
   */
  readonly cluster?: FoundCluster;
  readonly userAgent?: string;
};

export type FoundCluster = Pick<ConnectionSettings, 'endpoints' | 'tls' | 'tunnels' | 'login'>;

const sendBytesMax = 2 * 1024 * 1024;
/** gRPC-Go's default, which applies if `--keepalive-timeout` is 0. */
const keepAliveTimeoutMsDefault = 20_000;
/** Node fires a timer with a longer delay at once. */
const timerMsMax = 0x7fff_ffff;

export class Session {
  readonly output: Output;
  readonly input: Input;
  readonly environment: Environment;
  /** The deadline set by `--command-timeout`. */
  readonly deadline: Deadline;
  readonly #flags: FlagValues;
  readonly #cluster: FoundCluster | undefined;
  readonly #userAgent: string | undefined;
  #connections: readonly Connection[] = [];
  #settings: ConnectionSettings | undefined;
  #warning: string | undefined;

  /** `warning` is printed before the first connection, so offline commands do not show it. */
  constructor(flags: FlagValues, surroundings: Surroundings, warning?: string) {
    const { environment, output, input, cluster } = surroundings;
    this.#cluster = cluster;
    this.#userAgent = surroundings.userAgent ?? environment[userAgentVariable];
    this.#flags = flags;
    this.#warning = warning;
    this.environment = environment;
    this.output = output;
    this.input = input;
    this.deadline = this.deadlineFromNow();
  }

  /** A fresh deadline, for requests that start after interactive input. */
  deadlineFromNow(): Deadline {
    return Date.now() + this.#flags.number('command-timeout');
  }

  get isHex(): boolean {
    return this.#flags.isOn('hex');
  }

  get form(): OutputFormat {
    return outputFormOf(this.#flags.text('write-out'));
  }

  /** A connection to any of the endpoints, logged in within `loginMs` or `--dial-timeout`. */
  async connect(
    endpoints?: readonly string[],
    loginMs?: number,
    bytesMax?: number,
  ): Promise<Connection> {
    const settings = await this.settings();
    return await this.open(
      {
        ...settings,
        endpoints: endpoints ?? settings.endpoints,
        dialTimeoutMs: loginMs ?? settings.dialTimeoutMs,
      },
      bytesMax,
    );
  }

  /** Connects to another cluster, using the flags that begin with `prefix`. */
  async connectToOther(endpoint: string, prefix: string): Promise<Connection> {
    return await this.open({
      ...(await this.settings()),
      endpoints: [endpoint],
      tls: readOtherTls(this.#flags, prefix),
      login: await this.#login(prefix, 'Destination Password: '),
      token: undefined,
    });
  }

  /**
   * Connects and logs in. The connection is closed with the session at the latest. `bytesMax`
   * lowers the limit for a received message.
   */
  async open(settings: ConnectionSettings, bytesMax?: number): Promise<Connection> {
    if (this.#warning !== undefined) this.output.complaint(`warning: ${this.#warning}`);
    this.#warning = undefined;
    const given = settings.receiveBytesMax;
    const receiveBytesMax = given < 0 ? (bytesMax ?? given) : Math.min(given, bytesMax ?? given);
    const connection = new Connection({ ...settings, receiveBytesMax });
    // Drop closed connections, which would pile up in a long-running command.
    this.#connections = [...this.#connections.filter((one) => !one.isClosed), connection];
    try {
      await connection.login();
      return connection;
    } catch (error) {
      connection.close();
      throw new Failure(exitCodes.badConnection, (error as Error).message, true, error);
    }
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  show(answer: Answer): void {
    showAnswer(this.output, this.form, answer);
  }

  async settings(): Promise<ConnectionSettings> {
    this.#settings ??= await this.#readSettings();
    return this.#settings;
  }

  async #readSettings(): Promise<ConnectionSettings> {
    const flags = this.#flags;
    outputFormOf(flags.text('write-out')); // Reject an unknown format before any request.
    const endpoints = this.#cluster?.endpoints ?? (await this.#endpoints());
    if (endpoints.length === 0) {
      throw new Failure(exitCodes.badConnection, 'etcdclient: no available endpoints');
    }
    const most = flags.number('max-request-bytes');
    const mostBack = flags.number('max-recv-bytes');
    if (mostBack > 0 && most > mostBack) {
      const limits = `recv limit (${mostBack} bytes) must be greater than send limit (${most} bytes)`;
      throw new Failure(exitCodes.badConnection, `gRPC message ${limits}`);
    }
    const token = flags.text('auth-jwt-token');
    return {
      endpoints,
      tls: readTls(flags) ?? this.#cluster?.tls,
      tunnels: this.#cluster?.tunnels,
      userAgent: this.#userAgent,
      login: token === '' ? await this.#login() : undefined,
      token: token === '' ? undefined : token,
      dialTimeoutMs: flags.number('dial-timeout'),
      keepAliveMs: timerMs(flags.number('keepalive-time'), timerMsMax),
      keepAliveTimeoutMs: timerMs(flags.number('keepalive-timeout'), keepAliveTimeoutMsDefault),
      sendBytesMax: most > 0 ? most : sendBytesMax,
      receiveBytesMax: mostBack > 0 ? mostBack : -1,
    };
  }

  async #endpoints(): Promise<readonly string[]> {
    const domain = this.#flags.text('discovery-srv');
    // A script that joins endpoints may leave a comma at the end.
    const given = this.#flags
      .list('endpoints')
      .map((endpoint) => endpoint.trim())
      .filter((endpoint) => parseEndpoint(endpoint).target !== '');
    if (domain === '') return given;
    const { discoverEndpoints } = await import('./discovery.ts');
    const found = await discoverEndpoints(domain, this.#flags.text('discovery-srv-name'));
    const isSecure = (url: string): boolean => url.startsWith('https://');
    if (this.#flags.isOn('insecure-discovery')) return found;
    for (const url of found.filter((one) => !isSecure(one))) {
      this.output.complaint(`ignoring discovered insecure endpoint "${url}"`);
    }
    return found.filter(isSecure);
  }

  async #login(prefix = '', prompt = 'Password: '): Promise<ConnectionSettings['login']> {
    const given = this.#flags.text(`${prefix}user`);
    if (given === '') {
      // With `--cert`, the certificate's common name is the user, so the login that the caller has
      // found is not used.
      return prefix === '' && !this.#flags.isGiven('cert') ? this.#cluster?.login : undefined;
    }
    const password = this.#flags.text(`${prefix}password`);
    if (password !== '') return { user: given, password };
    const at = given.indexOf(':');
    if (at !== -1) return { user: given.slice(0, at), password: given.slice(at + 1) };
    return { user: given, password: await this.input.secret(prompt) };
  }
}

function timerMs(givenMs: number, unsetMs: number): number {
  return givenMs > 0 ? Math.min(givenMs, timerMsMax) : unsetMs;
}

function outputFormOf(text: string): OutputFormat {
  const form = outputFormats.find((one) => one === text);
  if (form === undefined) throw new Failure(exitCodes.badFeature, 'unsupported output format');
  return form;
}
