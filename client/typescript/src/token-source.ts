// SPDX-License-Identifier: Apache-2.0
//
// Keeps a client's identity token current. One renewal runs at a time, and only a call without a usable token waits for
// it. A failed renewal keeps the last token, even an expired one: the cluster accepts that during an outage of its issuer.

import { readFile } from "node:fs/promises";

import * as encode from "./encode.js";
import { UnauthenticatedError } from "./errors.js";
import { Latch, type Scope } from "./scope.js";
import type { TokenProvider } from "./types.js";

const PAUSE_MS = 1000;
const TIMEOUT_MS = 30_000;
/** For a file, and for a token without an expiry. */
const POLL_MS = 60_000;
const INTERVAL_MAX_MS = 24 * 3_600_000;

export function isTokenRejection(reason: string): boolean {
  return ["TOKEN_EXPIRED", "TOKEN_REJECTED", "INVALID_TOKEN", "LOG_IN_AGAIN"].includes(reason);
}

/** Returns two thirds of the remaining lifetime. */
function intervalMs(token = ""): number {
  try {
    const { exp } = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString());
    return typeof exp === "number" ? ((exp * 1000 - Date.now()) * 2) / 3 : POLL_MS;
  } catch {
    return POLL_MS; // the server will state what is wrong with it
  }
}

export class TokenSource {
  /** The value of the header `authorization`. Undefined until the first success. */
  token: string | undefined;
  readonly #origin: string | TokenProvider;
  readonly #onToken: () => void;
  #problem = "";
  #renewed = new Latch();
  #running: AbortController | undefined;
  #timer: NodeJS.Timeout | undefined;
  #endedAt = -Infinity;
  #dueAt = Infinity;
  #isClosed = false;

  /** A string is the path of a file. */
  constructor(origin: string | TokenProvider, onToken: () => void) {
    this.#origin = origin;
    this.#onToken = onToken;
  }

  async waitForToken(scope: Scope): Promise<string> {
    await this.replace(undefined, scope);
    if (this.token === undefined) throw new UnauthenticatedError(`cannot get an identity token: ${this.#problem}`);
    return this.token;
  }

  /** Returns whether there is another token than `old`, after at most one renewal. */
  async replace(old: string | undefined, scope: Scope): Promise<boolean> {
    if (this.token === old) {
      this.#renewWithin(0);
      await this.#renewed.wait(scope);
    }
    return this.token !== old;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#running?.abort();
  }

  #renewWithin(ms: number): void {
    const now = performance.now();
    const dueAt = Math.max(now + ms, this.#endedAt + PAUSE_MS);
    if (this.#running || this.#isClosed || dueAt >= this.#dueAt) return;
    this.#dueAt = dueAt;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#renew(), dueAt - now).unref();
  }

  async #renew(): Promise<void> {
    const old = this.token;
    const running = (this.#running = new AbortController());
    const timeout = setTimeout(() => running.abort(), TIMEOUT_MS).unref();
    try {
      this.token = `Bearer ${encode.token(await this.#fetch(running.signal))}`;
    } catch (error) {
      this.#problem = (error as Error).message;
    }
    clearTimeout(timeout);
    this.#running = undefined;
    this.#endedAt = performance.now();
    this.#dueAt = Infinity;
    this.#renewWithin(Math.min(intervalMs(this.token), typeof this.#origin === "string" ? POLL_MS : INTERVAL_MAX_MS));
    if (this.token !== old) this.#onToken();
    this.#renewed.open();
    this.#renewed = new Latch();
  }

  /** Quotes neither the path nor the provider's error, because either may contain a secret. */
  async #fetch(signal: AbortSignal): Promise<string> {
    const origin = this.#origin;
    try {
      return await (typeof origin === "string" ? readFile(origin, { encoding: "utf8", signal }) : origin(signal));
    } catch (error) {
      if (typeof origin === "string") throw new Error(`tokenFile: ${(error as NodeJS.ErrnoException).code}`);
      throw new Error(`tokenProvider has failed (${error instanceof Error ? error.name : typeof error})`);
    }
  }
}
