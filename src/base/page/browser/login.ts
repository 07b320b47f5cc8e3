import { element, setText } from './elements.ts';

/**
 * The login form for members with authentication enabled. The token is kept only in memory, so
 * closing or reloading the page logs the user out.
 */
export class Login {
  readonly node: HTMLFormElement;
  readonly logout = element('button', { class: 'logout', hidden: '' }, 'Log out');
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
  /**
   * True once the member has accepted the token. Until then a refusal does not end the login,
   * because it may answer a poll that was sent before the login.
   */
  #isAccepted = false;

  constructor(done: () => void) {
    this.#done = done;
    this.node = element(
      'form',
      { hidden: '' },
      element('label', {}, 'User', this.#name),
      element('label', {}, 'Password', this.#password),
      element('button', {}, 'Log in'),
      this.#answer,
    );
    this.node.addEventListener('submit', (event) => {
      event.preventDefault();
      void this.#submit();
    });
    this.logout.addEventListener('click', () => {
      this.#forget('');
      done();
    });
  }

  /** Called with each answer of the member, which says whether the viewer must log in. */
  show(isNeeded: boolean): void {
    if (isNeeded && this.#isAccepted) {
      this.#forget('Your login has ended: it has expired, or the member has restarted.');
    }
    this.#isAccepted = !isNeeded && this.#token !== '';
    this.node.hidden = !isNeeded;
    this.logout.hidden = !this.#isAccepted;
  }

  #forget(reason: string): void {
    this.#token = '';
    this.#isAccepted = false;
    setText(this.#answer, reason);
  }

  get headers(): Readonly<Record<string, string>> {
    return this.#token === '' ? {} : { authorization: this.#token };
  }

  async #submit(): Promise<void> {
    setText(this.#answer, 'Logging in, which needs a quorum…');
    try {
      const body = JSON.stringify({ name: this.#name.value, password: this.#password.value });
      const answer = await fetch('v3/auth/authenticate', { method: 'POST', body });
      const told = (await answer.json()) as { readonly token?: string; readonly message?: string };
      if (told.token === undefined) return setText(this.#answer, told.message ?? 'Refused.');
      this.#token = told.token;
      this.#password.value = '';
      setText(this.#answer, '');
      this.#done();
    } catch {
      setText(this.#answer, 'This member did not answer as expected. Try again.');
    }
  }
}
