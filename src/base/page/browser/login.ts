import { element, setText } from './elements.ts';

/**
 * The login form for members with authentication enabled. The token is kept only in memory, so
 * closing or reloading the page logs the user out.
 */
export class Login {
  readonly node: HTMLFormElement;
  readonly #name = element('input', { name: 'name', autocomplete: 'username', required: '' });
  readonly #password = element('input', {
    name: 'password',
    type: 'password',
    autocomplete: 'current-password',
    required: '',
  });
  readonly #answer = element('p', { role: 'alert' });
  readonly #done: () => void;
  #token = '';

  constructor(done: () => void) {
    this.#done = done;
    this.node = element(
      'form',
      {},
      element('label', {}, 'User', this.#name),
      element('label', {}, 'Password', this.#password),
      element('button', {}, 'Log in'),
      this.#answer,
    );
    this.node.addEventListener('submit', (event) => {
      event.preventDefault();
      void this.#submit();
    });
  }

  get headers(): Readonly<Record<string, string>> {
    return this.#token === '' ? {} : { authorization: this.#token };
  }

  async #submit(): Promise<void> {
    setText(this.#answer, '');
    try {
      const body = JSON.stringify({ name: this.#name.value, password: this.#password.value });
      const answer = await fetch('v3/auth/authenticate', { method: 'POST', body });
      const told = (await answer.json()) as { readonly token?: string; readonly message?: string };
      if (told.token === undefined) return setText(this.#answer, told.message ?? 'Refused.');
      this.#token = told.token;
      this.#password.value = '';
      this.#done();
    } catch {
      setText(this.#answer, 'This member did not answer as expected. Try again.');
    }
  }
}
