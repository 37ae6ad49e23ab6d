// SPDX-License-Identifier: Apache-2.0
//
// Bounds the lifetime of a call. A scope ends at its deadline, with its signal, or when the client closes, and then
// interrupts whatever the call is waiting for. A call waits for one thing at a time.
//
// The timer of a scope is what keeps the process alive during a call. Sockets and all other timers are unreferenced,
// so an idle client does not.

import { AbortError, TimeoutError, type StrongroomError } from "./errors.js";

/** Node fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Scopes share one listener for each signal, because Node scans all of its listeners to add another. */
const scopesBySignal = new WeakMap<AbortSignal, Set<Scope>>();

function abortError(signal: AbortSignal): AbortError {
  return new AbortError("the call was canceled", { cause: signal.reason });
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw abortError(signal);
}

function abortScopes(this: AbortSignal): void {
  for (const scope of scopesBySignal.get(this) ?? []) {
    scope.onAbort?.();
    scope.end(abortError(this));
  }
}

export class Scope {
  /** Why it was interrupted. */
  error: StrongroomError | undefined;
  /** Ends the current wait. */
  interrupt: ((error: StrongroomError) => void) | undefined;
  /** Runs before the signal's abort() returns. */
  onAbort: (() => void) | undefined;
  readonly #deadline: number;
  readonly #signal: AbortSignal | undefined;
  #timer: NodeJS.Timeout;

  /** The owner must call release. */
  constructor(timeoutMs: number, signal?: AbortSignal) {
    this.#deadline = performance.now() + timeoutMs;
    this.#signal = signal;
    if (signal?.aborted) {
      this.error = abortError(signal);
    } else if (signal) {
      const scopes = scopesBySignal.get(signal) ?? new Set();
      if (scopes.size === 0) signal.addEventListener("abort", abortScopes);
      scopesBySignal.set(signal, scopes.add(this));
    }
    this.#timer = this.#startTimer(timeoutMs);
  }

  #startTimer(ms: number): NodeJS.Timeout {
    if (ms > TIMER_MS_MAX) return setTimeout(() => (this.#timer = this.#startTimer(this.leftMs)), TIMER_MS_MAX);
    return setTimeout(() => this.end(new TimeoutError("deadline exceeded")), Math.max(ms, 0));
  }

  get leftMs(): number {
    return this.#deadline - performance.now();
  }

  /** Lets the process exit during this scope. */
  unref(): this {
    this.#timer.unref();
    return this;
  }

  end(error: StrongroomError): void {
    this.error ??= error;
    this.interrupt?.(this.error);
  }

  throwIfEnded(): void {
    if (this.error) throw this.error;
  }

  /** Throws as soon as the scope ends. For a promise that many calls would share, use a Latch. */
  async wait<T>(promise: T | Promise<T>): Promise<T> {
    try {
      return await new Promise<T>((resolve, reject) => {
        this.interrupt = reject;
        if (this.error) reject(this.error);
        Promise.resolve(promise).then(resolve, reject);
      });
    } finally {
      this.interrupt = undefined;
    }
  }

  async sleep(ms: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const elapsed = new Promise((resolve) => (timer = setTimeout(resolve, Math.min(ms, TIMER_MS_MAX)).unref()));
    await this.wait(elapsed).finally(() => clearTimeout(timer));
  }

  release(): void {
    clearTimeout(this.#timer);
    const scopes = this.#signal && scopesBySignal.get(this.#signal);
    if (scopes?.delete(this) && scopes.size === 0) this.#signal?.removeEventListener("abort", abortScopes);
  }
}

/** An event that happens once. Unlike a promise, it keeps no memory for the calls that have stopped waiting. */
export class Latch {
  #isOpen = false;
  readonly #waiters = new Map<Scope, () => void>();

  open(): void {
    this.#isOpen = true;
    for (const wake of this.#waiters.values()) wake();
  }

  async wait(scope: Scope): Promise<void> {
    if (this.#isOpen) return;
    const opened = new Promise<void>((resolve) => this.#waiters.set(scope, resolve));
    await scope.wait(opened).finally(() => this.#waiters.delete(scope));
  }
}
