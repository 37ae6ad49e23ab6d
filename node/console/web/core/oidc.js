// SPDX-License-Identifier: Apache-2.0
//
// Signs in at an identity provider, with the authorization code flow (RFC 6749, section 4.1) and PKCE (RFC 7636).
//
// 1. beginSignIn stores a random state and verifier for this tab, and leaves for the provider.
// 2. The provider returns a code in the fragment, which reaches no server. It is useless without the verifier.
// 3. finishSignIn removes both, and exchanges them for tokens, which stay in memory.
//
// The console never inspects a token. The cluster verifies it, and reports whose it is.
import { UserError } from "./errors.js";

const ATTEMPT_KEY = "sign-in";
const TIMEOUT_MS = 10000;
const RETRY_MS = 60000;
const REDIRECT_URI = `${location.origin}/`;

const base64url = (bytes) =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
const randomText = () => base64url(crypto.getRandomValues(new Uint8Array(32)));
const clientOf = (issuer) => ({ client_id: issuer.client_id, ...(issuer.resource && { resource: issuer.resource }) });

/** `issuer` is an entry of config.json. */
export async function beginSignIn(issuer) {
  const attempt = { issuer: issuer.name, state: randomText(), verifier: randomText() };
  const url = new URL(issuer.authorization_url);
  const parameters = {
    ...clientOf(issuer),
    response_type: "code",
    response_mode: "fragment",
    redirect_uri: REDIRECT_URI,
    scope: issuer.scope,
    state: attempt.state,
    code_challenge: base64url(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(attempt.verifier))),
    code_challenge_method: "S256",
    // Otherwise the provider's own session would let the next person at this desk undo a sign-out with one click.
    prompt: "login",
  };
  for (const [key, value] of Object.entries(parameters)) url.searchParams.set(key, value);
  sessionStorage.setItem(ATTEMPT_KEY, JSON.stringify(attempt));
  location.assign(url);
}

async function requestTokens(issuer, grant) {
  const response = await fetch(issuer.token_url, {
    method: "POST",
    body: new URLSearchParams({ ...clientOf(issuer), ...grant }),
    credentials: "omit",
    cache: "no-store",
    redirect: "error",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const tokens = await response.json();
  if (!response.ok || !tokens.access_token)
    throw new Error(tokens.error_description ?? tokens.error ?? `status ${response.status}`);
  return { ...tokens, renewAtMs: Date.now() + (tokens.expires_in * 1000 * 2) / 3 };
}

/** The tokens of one sign-in. */
class Credential {
  #issuer;
  #tokens;
  #renewal = null;

  constructor(issuer, tokens) {
    this.#issuer = issuer;
    this.#tokens = tokens;
  }

  get accessToken() {
    return this.#tokens.access_token;
  }

  /** Whether two thirds of the token's lifetime have passed. False if the provider has not stated one. */
  get isDue() {
    return Date.now() > this.#tokens.renewAtMs;
  }

  /** Replaces the access token `rejected`, and returns whether there is another. Calls share a renewal, because a provider may
   * treat the second use of a refresh token as a theft. */
  async renew(rejected) {
    if (rejected === this.accessToken && this.#tokens.refresh_token) {
      this.#renewal ??= requestTokens(this.#issuer, {
        grant_type: "refresh_token",
        refresh_token: this.#tokens.refresh_token,
      })
        .catch(() => ({ renewAtMs: Date.now() + RETRY_MS })) // otherwise an outage of the provider would delay every call
        .then((tokens) => Object.assign(this.#tokens, tokens))
        .finally(() => {
          this.#renewal = null;
        });
      await this.#renewal;
    }
    return rejected !== this.accessToken;
  }
}

/** Returns a Credential if the provider has just sent the browser here, and otherwise null. Throws a UserError. */
export async function finishSignIn(issuers) {
  const response = new URLSearchParams(location.hash.slice(1) || location.search); // some providers ignore response_mode
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT_KEY));
  sessionStorage.removeItem(ATTEMPT_KEY);
  history.replaceState(null, "", "/");
  if (!response.has("code") && !response.has("error")) return null;

  const issuer = issuers.find((candidate) => candidate.name === attempt?.issuer);
  // The state keeps a link from signing the user in as another person. `iss` keeps one issuer from getting another's code (RFC 9207).
  if (!issuer || response.get("state") !== attempt.state || (response.get("iss") ?? issuer.issuer) !== issuer.issuer) {
    throw new UserError("That sign-in was not started in this tab. Sign in again.");
  }
  try {
    if (response.has("error")) throw new Error(response.get("error_description") ?? response.get("error"));
    return new Credential(
      issuer,
      await requestTokens(issuer, {
        grant_type: "authorization_code",
        code: response.get("code"),
        code_verifier: attempt.verifier,
        redirect_uri: REDIRECT_URI,
      }),
    );
  } catch (cause) {
    throw new UserError(
      "Your identity provider has not completed the sign-in. Try again, or send the details to an administrator.",
      { cause },
    );
  }
}
