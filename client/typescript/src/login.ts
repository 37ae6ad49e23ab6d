// SPDX-License-Identifier: Apache-2.0
//
// Logs in, and replaces an expired token. All calls share one login, which continues if one of them is canceled.
//
// Ten wrong passwords lock a user out on all machines. So after a rejected login, calls fail immediately for a while,
// and only a later call triggers another login.

import { StrongroomError, TimeoutError } from "./errors.js";
import { Latch, type Scope } from "./scope.js";

const PAUSE_REJECTED_MS = 30_000;
const DOUBLINGS_MAX = 4;
/** For other errors, the pause only lets the waiting calls see the error. */
const PAUSE_FAILED_MS = 500;

export class Login {
  /** Undefined: a login is needed. Empty: the client has no user, or authentication is off. */
  token: string | undefined;
  readonly #hasUser: boolean;
  readonly #authenticate: (password: string) => Promise<string>;
  readonly #onToken: () => void;
  #password: string;
  #running: Latch | undefined;
  #failure: { error: unknown; until: number } | undefined;
  #rejections = 0;

  constructor(
    credentials: { user: string; password: string },
    authenticate: (password: string) => Promise<string>,
    onToken: () => void,
  ) {
    this.#hasUser = credentials.user !== "";
    this.#password = credentials.password;
    this.#authenticate = authenticate;
    this.#onToken = onToken;
    this.token = this.#hasUser ? undefined : "";
  }

  setPassword(password: string): void {
    this.#password = password;
    this.#failure = undefined;
    this.#rejections = 0;
  }

  async waitForToken(scope: Scope): Promise<string> {
    while (this.token === undefined) {
      scope.throwIfEnded();
      if (this.#failure && performance.now() < this.#failure.until) throw this.#failure.error;
      if (!this.#running) void this.#run((this.#running = new Latch()));
      await this.#running.wait(scope);
    }
    return this.token;
  }

  /** Takes the rejection of an attempt that had `token`. Returns whether to retry with a new one. */
  shouldRetry(reason: string, token: string, tries: number): boolean {
    // Authentication may have been turned on since the login.
    const needsToken = token === "" && tries < 3 && (reason === "USER_EMPTY" || reason === "PERMISSION_DENIED");
    if (!this.#hasUser || !(needsToken || isExpiredToken(reason))) return false;
    if (this.token === token) this.token = undefined; // otherwise another call has already replaced it
    return true;
  }

  async #run(done: Latch): Promise<void> {
    const password = this.#password;
    try {
      this.token = await this.#authenticate(password);
      this.#rejections = 0;
    } catch (error) {
      const reason = error instanceof StrongroomError ? error.reason : "";
      if (reason === "AUTH_NOT_ENABLED") {
        this.token = "";
      } else if (password === this.#password && !(error instanceof TimeoutError)) {
        const pauseMs = reason ? PAUSE_REJECTED_MS << Math.min(this.#rejections++, DOUBLINGS_MAX) : PAUSE_FAILED_MS;
        this.#failure = { error, until: performance.now() + pauseMs };
      }
    }
    this.#running = undefined;
    if (this.token !== undefined) this.#onToken();
    done.open();
  }
}

function isExpiredToken(reason: string): boolean {
  return reason === "INVALID_TOKEN" || reason === "AUTH_REVISION_OLD";
}
