/** A headless Chromium, driven by its DevTools protocol over a pair of pipes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { patienceMs, until } from '../../support/until.ts';

type Json = Readonly<Record<string, unknown>>;
type Message = {
  readonly id?: number;
  readonly sessionId?: string;
  readonly method?: string;
  readonly params?: Json;
  readonly result?: Json;
  readonly error?: { readonly message: string };
};

const names = ['chromium', 'chromium-browser', 'google-chrome', 'chrome'];

/** The program that CHROMIUM names, or the first one on PATH. */
export function findChromium(): string | undefined {
  const named = process.env['CHROMIUM'];
  if (named !== undefined && named !== '') return named;
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return folders.flatMap((folder) => names.map((name) => join(folder, name))).find(isProgram);
}

export const noChromium = 'no chromium on PATH or in CHROMIUM';

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

export type View = {
  readonly width: number;
  readonly height: number;
  readonly scheme: 'light' | 'dark';
};

/** Browsers to kill when this process exits. */
const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

export class Chromium implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #profile: string;
  readonly #exited: Promise<void>;
  readonly #waiting = new Map<number, (message: Message) => void>();
  readonly #listeners = new Map<string, (method: string, params: Json) => void>();
  #lastId = 0;
  #output = '';

  constructor(program: string) {
    this.#profile = mkdtempSync(join(tmpdir(), 'etcd-ts-chromium-'));
    const flags = [
      '--headless',
      '--remote-debugging-pipe',
      `--user-data-dir=${this.#profile}`,
      '--disable-gpu',
      '--disable-quic',
      '--no-first-run',
      '--disable-background-networking',
      '--disable-component-update',
      '--disable-sync',
      // Only loopback resolves, so the browser cannot reach anything else by accident.
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
      ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
      'about:blank',
    ];
    this.#child = spawn(program, flags, { stdio: ['ignore', 'ignore', 'pipe', 'pipe', 'pipe'] });
    running.add(this.#child);
    this.#exited = new Promise((resolve) => {
      this.#child.once('error', (error) => {
        this.#output += error.message;
        resolve();
      });
      this.#child.once('exit', () => resolve());
    });
    void this.#exited.then(() => {
      running.delete(this.#child);
      for (const answer of this.#waiting.values()) {
        answer({ error: { message: `chromium ended: ${this.#output.slice(-2_000)}` } });
      }
    });
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.#output += chunk.toString();
    });
    this.#commands.on('error', () => {}); // The `exit` event reports this.
    this.#read(this.#child.stdio[4] as Readable);
  }

  async open(url: string, view: View): Promise<BrowserPage> {
    // Use a new window: a background tab is hidden, and hidden pages do not poll.
    const window = { url: 'about:blank', newWindow: true };
    const { targetId } = await this.send('Target.createTarget', window);
    const attached = await this.send('Target.attachToTarget', { targetId, flatten: true });
    const sessionId = attached['sessionId'] as string;
    const page = new BrowserPage(this, sessionId, view);
    this.#listeners.set(sessionId, (method, params) => page.heard(method, params));
    await page.open(url);
    return page;
  }

  async send(method: string, params: Json = {}, sessionId?: string): Promise<Json> {
    const id = ++this.#lastId;
    const text = JSON.stringify({ id, method, params, ...(sessionId && { sessionId }) });
    const timeout = AbortSignal.timeout(patienceMs);
    const message = await new Promise<Message>((resolve) => {
      this.#waiting.set(id, resolve);
      timeout.addEventListener('abort', () => {
        resolve({ error: { message: `no answer within ${patienceMs} ms` } });
      });
      this.#commands.write(`${text}\0`);
    });
    this.#waiting.delete(id);
    if (message.error !== undefined) throw new Error(`${method}: ${message.error.message}`);
    return message.result ?? {};
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
    // Chromium's child processes may keep writing for a moment.
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
  }

  get #commands(): Writable {
    return this.#child.stdio[3] as Writable;
  }

  #read(stream: Readable): void {
    let left = '';
    stream.setEncoding('utf8').on('data', (chunk: string) => {
      const texts = (left + chunk).split('\0');
      left = texts.pop() ?? '';
      for (const text of texts) this.#heard(JSON.parse(text) as Message);
    });
  }

  #heard(message: Message): void {
    const { id, method, sessionId, params } = message;
    if (id !== undefined) this.#waiting.get(id)?.(message);
    else if (method !== undefined) this.#listeners.get(sessionId ?? '')?.(method, params ?? {});
  }
}

/** One tab. It records the page's requests and errors. */
export class BrowserPage {
  readonly requests: string[] = [];
  readonly errors: string[] = [];
  readonly #browser: Chromium;
  readonly #sessionId: string;
  readonly #view: View;

  constructor(browser: Chromium, sessionId: string, view: View) {
    this.#browser = browser;
    this.#sessionId = sessionId;
    this.#view = view;
  }

  async open(url: string): Promise<void> {
    for (const domain of ['Page', 'Runtime', 'Log', 'Network'])
      await this.#send(`${domain}.enable`);
    const { width, height, scheme } = this.#view;
    const isPhone = width < 600;
    const metrics = { width, height, deviceScaleFactor: isPhone ? 2 : 1, mobile: isPhone };
    await this.#send('Emulation.setDeviceMetricsOverride', metrics);
    const features = [{ name: 'prefers-color-scheme', value: scheme }];
    await this.#send('Emulation.setEmulatedMedia', { features });
    await this.#send('Emulation.setTimezoneOverride', { timezoneId: 'UTC' });
    await this.#send('Page.navigate', { url });
  }

  /** The value of an expression in the page. */
  async value<T>(expression: string): Promise<T> {
    const answer = await this.#send('Runtime.evaluate', { expression, returnByValue: true });
    if (answer['exceptionDetails'] !== undefined) {
      throw new Error(`${expression}: ${JSON.stringify(answer['exceptionDetails'])}`);
    }
    return (answer['result'] as { readonly value: T }).value;
  }

  /** Waits until the page contains the text. */
  async says(words: string | RegExp): Promise<void> {
    await until(`the page says ${words}`, async () => {
      const text = await this.value<string>('document.body.innerText');
      if (typeof words === 'string' ? text.includes(words) : words.test(text)) return true;
      throw new Error(text);
    });
  }

  /** The whole page as a PNG, however long it is. */
  async screenshot(): Promise<Buffer> {
    const { cssContentSize } = await this.#send('Page.getLayoutMetrics');
    const { height } = cssContentSize as { readonly height: number };
    const clip = { x: 0, y: 0, width: this.#view.width, height, scale: 1 };
    const options = { format: 'png', captureBeyondViewport: true, clip };
    const { data } = await this.#send('Page.captureScreenshot', options);
    return Buffer.from(data as string, 'base64');
  }

  heard(method: string, params: Json): void {
    const entry = params as {
      readonly type?: string;
      readonly request?: { readonly url: string };
      readonly entry?: { readonly level: string; readonly text: string; readonly url?: string };
    };
    if (method === 'Network.requestWillBeSent') this.requests.push(entry.request?.url ?? '');
    const isError =
      method === 'Runtime.exceptionThrown' ||
      (method === 'Runtime.consoleAPICalled' && entry.type === 'error') ||
      (method === 'Log.entryAdded' && entry.entry?.level === 'error');
    if (isError) this.errors.push(JSON.stringify(params));
  }

  #send(method: string, params: Json = {}): Promise<Json> {
    return this.#browser.send(method, params, this.#sessionId);
  }
}
