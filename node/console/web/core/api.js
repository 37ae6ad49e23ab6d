// SPDX-License-Identifier: Apache-2.0
//
// Calls the JSON API (docs/api.md) with the user's own credential.
//
// A call that may be retried moves on to the next address of console.urls, so an open page survives the node that served it.
// All attempts of a change have one request ID, so the cluster applies it at most once.
import { CallError } from "./errors.js";
import { encode } from "./format.js";
import { callerName, endSession, session } from "./session.js";

const ATTEMPT_MS = 8000;
const RETRY_FOR_MS = 10000; // longer than an election
const RETRY_PAUSE_MS = 300;
const PROBE_PAUSE_MS = 3000;
const WITNESS_WAIT_MS = 10000;
const EXPIRED = ["TOKEN_EXPIRED", "INVALID_TOKEN", "LOG_IN_AGAIN"];

let preferredOrigin = location.origin;
let calls = new AbortController();
// A change outlives its page, because aborting the call would not undo it, and the user must learn its outcome.
let changes = new AbortController();
session.addEventListener("end", () => {
  changes.abort();
  changes = new AbortController();
});

/** Aborts all reads, so that no late response shows one person's data on the page of another, or after a sign-out. */
export function abortCalls() {
  calls.abort();
  calls = new AbortController();
}

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** The other nodes accept calls only from a page at a listed address. The relay of `strongroom console` fails over by itself. */
export const origins = () => (session.config.urls.includes(location.origin) ? session.config.urls : [location.origin]);

/** Aborts `attempt` once `origin` stops responding. A frozen node would otherwise hold a long call until its timeout. */
async function watchOrigin(origin, attempt, stop) {
  for (await sleep(PROBE_PAUSE_MS); !stop.aborted; await sleep(PROBE_PAUSE_MS)) {
    await fetch(`${origin}/config.json`, {
      credentials: "include",
      cache: "no-store",
      signal: AbortSignal.timeout(ATTEMPT_MS),
    }).catch((error) => stop.aborted || attempt.abort(error));
  }
}

/** Makes one attempt. Returns { response } or { error }. */
async function send(url, request, headers, { signal, timeoutMs = ATTEMPT_MS }) {
  const attempt = new AbortController();
  const probing = new AbortController();
  if (timeoutMs > ATTEMPT_MS) watchOrigin(new URL(url).origin, attempt, probing.signal);
  try {
    const reply = await fetch(url, {
      method: "POST",
      headers: {
        ...headers,
        "content-type": "application/json",
        "strongroom-strict": "true",
        "grpc-timeout": `${timeoutMs}m`,
      },
      body: JSON.stringify(request),
      credentials: "include", // for a client certificate
      cache: "no-store",
      redirect: "error",
      signal: AbortSignal.any([signal, attempt.signal, AbortSignal.timeout(timeoutMs + 2000)]),
    });
    probing.abort(); // on a slow link, a probe would wait behind the body
    const body = await reply.json();
    return reply.ok
      ? { response: body }
      : { error: new CallError(body.message, body.details[0].reason, body.details[0].metadata) };
  } catch (cause) {
    // including the error page of a load balancer
    probing.abort();
    return { error: new CallError(cause.message, "UNREACHABLE") };
  }
}

/** Like send, with the user's credential. If its token has expired, this renews it once, or else ends the session. */
async function sendAsUser(url, request, options) {
  const { credential } = session;
  const headers = { ...options.headers, "purpose-bin": encode(options.purpose ?? "console") };
  // A role can require an end user. Finding that out by trying would put a denied attempt into the person's list of accesses.
  if (session.caller) headers["on-behalf-of-bin"] = encode(callerName());
  // Likewise, each use of an expired token is audited as a failed sign-in.
  if (credential?.isDue) await credential.renew(credential.accessToken);
  let isRenewed = false;
  for (;;) {
    const token = credential?.accessToken;
    const result = await send(
      url,
      request,
      { ...headers, ...(token && { authorization: `Bearer ${token}` }) },
      options,
    );
    options.signal.throwIfAborted();
    options.mayHaveApplied ||= result.error && result.error.outcome !== "not_applied";
    if (!token || !EXPIRED.includes(result.error?.reason)) {
      return result;
    } else if (!isRenewed && (await credential.renew(token))) {
      isRenewed = true;
    } else {
      options.signal.throwIfAborted();
      endSession("Your sign-in has expired.");
      options.signal.throwIfAborted();
    }
  }
}

/**
 * Calls the method at `path`, such as "review/list-pending", and returns its response. Throws a CallError, or an AbortError.
 * Options: `purpose` for the audit log, a `signal`, `timeoutMs` for each attempt, and `origin` to try only that address, once.
 */
export async function call(path, request = {}, options = {}) {
  const { signal } = options.isChange ? changes : calls;
  const state = { ...options, signal: AbortSignal.any([signal, options.signal ?? signal]), mayHaveApplied: false };
  const deadline = Date.now() + RETRY_FOR_MS;
  let origin = options.origin ?? preferredOrigin;
  let failure = null;
  for (let attempts = 1; ; attempts++) {
    const { response, error } = await sendAsUser(`${origin}/v3/strongroom/${path}`, request, state);
    if (response) {
      if (!options.origin) preferredOrigin = origin;
      return response;
    }
    // What a surviving node reports explains more than the silence of a failed one.
    if (!failure || error.reason !== "UNREACHABLE") failure = error;
    if (error.retry === "never" || options.origin || (Date.now() > deadline && attempts >= origins().length)) {
      const outcome = state.mayHaveApplied && !failure.settled ? "unknown" : failure.outcome;
      throw Object.assign(failure, { isChange: options.isChange, outcome });
    }
    origin = origins()[(origins().indexOf(origin) + 1) % origins().length];
    await sleep(RETRY_PAUSE_MS);
  }
}

/** Yields all pages of a method that has page tokens. */
export async function* pages(path, request, options) {
  do {
    const page = await call(path, request, options);
    yield page;
    request = { ...request, page_token: page.next_page_token };
  } while (request.page_token);
}

/** Returns the last page, for the methods whose earlier ones only make progress. */
export async function lastPage(path, request, options) {
  for await (const page of pages(path, request, options)) {
    if (!page.next_page_token) return page;
  }
}

/** Returns { items, next } from the first page that has any in `field`. An empty page does not mean that nothing matches. */
export async function nextItems(path, request, field, options) {
  for await (const page of pages(path, request, options)) {
    if (page[field] || !page.next_page_token) return { items: page[field] ?? [], next: page.next_page_token };
  }
}

/** Whether all witnesses get the changes so far within a few seconds. Until they do, a takeover could undo one (decision 0204). */
export async function awaitWitnesses() {
  const signal = AbortSignal.any([changes.signal, AbortSignal.timeout(WITNESS_WAIT_MS)]);
  try {
    for (let index; ; await sleep(200)) {
      const response = await call("backup/witnesses", {}, { signal, isChange: true });
      index ??= Number(response.index ?? 0);
      if ((response.witnesses ?? []).every((witness) => Number(witness.index ?? 0) >= index)) return true;
    }
  } catch (error) {
    if (error.name === "AbortError") throw error;
    return false; // the change itself has succeeded
  }
}

/** Like call, for a method that changes something. The response also has `isWitnessed`. */
export async function change(path, request) {
  session.openChanges++;
  try {
    const response = await call(path, request, {
      isChange: true,
      headers: { "strongroom-request-id": crypto.randomUUID() },
    });
    return { ...response, isWitnessed: await awaitWitnesses() };
  } finally {
    session.openChanges--;
  }
}
