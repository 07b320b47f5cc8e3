/** One careless client beside the bystander, on members that have just started. */

import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { methods } from '../../../src/proto/generated/descriptors.ts';
import type { Target } from '../target.ts';
import { Application, prefixed } from './application.ts';
import { type Endured, endure, errorOf, type Patience } from './bystander.ts';
import type { Order, Tally } from './careless.ts';
import { type Load, password } from './loads.ts';
import { PlainConnection } from './plain-connection.ts';

type TrialPlan = Pick<Order, 'seed' | 'seconds'> & {
  readonly patience: Patience;
  /** All clients use TLS and log in. The target must be one member with a secured port. */
  readonly isSecured?: boolean;
};
export type Trial = Endured &
  Tally & { readonly ended: number; readonly elections: number; readonly startMs: number };

const { Auth, Maintenance } = methods;
/** The application begins a chore this often. */
const choresApartMs = 500;

export async function runTrial(target: Target, load: Load, plan: TrialPlan): Promise<Trial> {
  const { seed, seconds, patience, isSecured } = plan;
  const leader = await target.leader();
  const tokens = isSecured || load.hasUsers ? await enableUsers(leader) : { root: '', app: '' };
  const endpoint = isSecured ? new URL(target.securedEndpoint).host : leader;
  const ca = isSecured ? readFileSync(join(target.folder, 'ca.pem'), 'utf8') : undefined;
  const dialing = { ca, token: tokens.app };
  const root = { ca, token: tokens.root };
  const application = new Application(endpoint, { ...dialing, host: '127.0.0.200' }, tokens.root);
  const order: Order = { name: load.name, endpoint, dialing: root, seed, seconds };
  const careless = fork(join(import.meta.dirname, 'careless.ts'), [JSON.stringify(order)]);
  try {
    await Promise.all([nextMessage(careless), application.prepare()]);
    // A measurement should not include the end of the preparation.
    if (seconds !== undefined) await setTimeout(1_000);
    const [term, startMs] = [await termOf(target, tokens.root), Date.now()];
    const tally = nextMessage<Tally>(careless);
    const chores = new Chores(application, patience.missingMs);
    const endured = await endure(endpoint, dialing, patience, async () => {
      careless.send('go');
      // A load that is bounded by counts may be over before each chore has had its turn.
      if (seconds === undefined) chores.beginAll();
      const timer = setInterval(() => chores.beginNext(), choresApartMs);
      await tally.finally(() => clearInterval(timer));
      await chores.ended();
    });
    // What the load has leaked, or left unread, is all there by now.
    if (chores.errors.size === 0) chores.beginAll();
    await chores.ended();
    return {
      ...endured,
      ...(await tally),
      errors: [...endured.errors, ...chores.errors],
      startMs,
      elections: Math.max(0, (await termOf(target, tokens.root)) - term),
      ended: target.members.filter(({ isRunning }) => !isRunning).length,
    };
  } finally {
    careless.kill('SIGKILL');
    application.close();
  }
}

/** Runs the application's chores, none of them twice at the same time. */
class Chores {
  readonly errors = new Set<string>();
  readonly #idle: [name: string, run: () => Promise<unknown>][];
  readonly #begun: Promise<void>[] = [];
  readonly #missingMs: number;

  constructor(application: Application, missingMs: number) {
    this.#idle = Object.entries(application.chores);
    this.#missingMs = missingMs;
  }

  beginNext(): void {
    const chore = this.#idle.shift();
    if (chore === undefined) return;
    const [name, run] = chore;
    const note = (error: string | undefined): void => {
      if (error === undefined) this.#idle.push(chore);
      else this.errors.add(`${name}: ${error}`);
    };
    this.#begun.push(errorOf(run(), this.#missingMs).then(note));
  }

  beginAll(): void {
    while (this.#idle.length > 0) this.beginNext();
  }

  async ended(): Promise<void> {
    await Promise.all(this.#begun);
  }
}

function nextMessage<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    child.once('message', (message) => resolve(message as T));
    child.once('exit', () => reject(new Error('the careless client has failed')));
  });
}

/** Returns tokens. The users app and careless may use the bystander's keys and the loads'. */
async function enableUsers(endpoint: string): Promise<{ root: string; app: string }> {
  const connection = new PlainConnection(endpoint);
  for (const [name, prefix] of Object.entries({ root: '/', app: 'bystander', careless: 'key-' })) {
    const perm = { permType: 2, ...prefixed(prefix) };
    await connection.call(Auth.UserAdd, { name, password });
    await connection.call(Auth.RoleAdd, { name });
    await connection.call(Auth.UserGrantRole, { user: name, role: name });
    await connection.call(Auth.RoleGrantPermission, { name, perm });
  }
  await connection.call(Auth.AuthEnable, {});
  const login = async (name: string): Promise<string> =>
    (await connection.ask(Auth.Authenticate, { name, password })).token;
  const tokens = { root: await login('root'), app: await login('app') };
  connection.close();
  return tokens;
}

/** The highest term of the members that answer. */
async function termOf({ members }: Target, token: string): Promise<number> {
  let term = 0;
  for (const { endpoint } of members) {
    const connection = new PlainConnection(endpoint, { token, host: '127.0.0.201' });
    const status = connection.ask(Maintenance.Status, {});
    if ((await errorOf(status, 10_000)) === undefined)
      term = Math.max(term, (await status).raftTerm);
    connection.close();
  }
  return term;
}
