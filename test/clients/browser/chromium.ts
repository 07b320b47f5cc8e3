/** A headless Chromium of this machine, driven by Playwright. Nothing is downloaded. */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { patienceMs, until } from '../../support/until.ts';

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

export class Chromium implements AsyncDisposable {
  readonly #browser: Promise<Browser>;

  constructor(executablePath: string) {
    const args = [
      '--disable-gpu',
      '--disable-quic',
      // Only loopback resolves, so the browser cannot reach anything else by accident.
      '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ];
    const chromiumSandbox = process.getuid?.() !== 0;
    this.#browser = chromium.launch({ executablePath, args, chromiumSandbox, timeout: patienceMs });
    this.#browser.catch(() => {}); // `open` reports this.
  }

  async open(url: string, { width, height, scheme }: View): Promise<BrowserPage> {
    const isMobile = width < 600;
    const page = await (await this.#browser).newPage({
      viewport: { width, height },
      isMobile,
      deviceScaleFactor: isMobile ? 2 : 1,
      colorScheme: scheme,
      timezoneId: 'UTC',
    });
    page.setDefaultTimeout(patienceMs);
    const recorded = new BrowserPage(page);
    await page.goto(url);
    return recorded;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#browser).close();
  }
}

/** One tab. It records the page's requests and errors. */
export class BrowserPage {
  readonly requests: string[] = [];
  readonly errors: string[] = [];
  readonly #page: Page;

  constructor(page: Page) {
    this.#page = page;
    page.on('request', (request) => this.requests.push(request.url()));
    page.on('pageerror', (error) => this.errors.push(String(error)));
    // The console also gets the browser's own errors, such as a failed or forbidden request.
    page.on('console', (message) => {
      if (message.type() === 'error') this.errors.push(message.text());
    });
  }

  /** The value of an expression in the page. */
  value<T>(expression: string): Promise<T> {
    return this.#page.evaluate<T>(expression);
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
  screenshot(): Promise<Buffer> {
    return this.#page.screenshot({ fullPage: true });
  }
}
