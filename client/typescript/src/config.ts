// SPDX-License-Identifier: Apache-2.0
//
// Checks the options of a client, and loads its certificates. No message quotes a setting, because a misplaced
// password or private key would then reach the application's log.

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext, type SecureContext } from "node:tls";

import { positive } from "./encode.js";
import { InvalidError } from "./errors.js";
import type { ClientOptions, TokenProvider } from "./types.js";

const DEFAULT_PORT = "2379";

/** Returns the URL in its normal form, or undefined if it is invalid. */
export function parseEndpoint(text: string): string | undefined {
  const full = text.includes("://") ? text : `https://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  // URL omits the ports 443 and 80, so only the text shows whether one was given.
  if (url?.port === "" && !/:\d+\/?\s*$/.test(text)) url.port = DEFAULT_PORT;
  return url && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/` ? url.origin : undefined;
}

function parseEndpoints(setting: string | readonly string[] = ""): string[] {
  const entries = typeof setting === "string" ? setting.split(/[, ]+/).filter(Boolean) : setting;
  if (entries.length === 0) throw new InvalidError("endpoints: none configured (STRONGROOM_ENDPOINTS)");
  const urls = entries.map((entry, i) => {
    const url = parseEndpoint(entry);
    if (!url) throw new InvalidError(`endpoints: entry ${i + 1} must have the form https://host:port`);
    return url;
  });
  if (new Set(urls.map(isTls)).size > 1) throw new InvalidError("endpoints: cannot mix http:// and https://");
  return urls;
}

export function isTls(url: string): boolean {
  return url.startsWith("https:");
}

function withEnvironment(options: ClientOptions): ClientOptions {
  const env = process.env;
  // A credential in the options takes precedence over one of another kind in the environment.
  const hasToken = (options.tokenFile ?? options.tokenProvider) !== undefined;
  const user = options.user ?? (hasToken ? undefined : env.STRONGROOM_USER);
  return {
    ...options,
    endpoints: env.STRONGROOM_ENDPOINTS,
    ca: options.ca ?? env.STRONGROOM_CACERT,
    certificate: options.certificate ?? env.STRONGROOM_CERT,
    privateKey: options.privateKey ?? env.STRONGROOM_KEY,
    user,
    password: options.password ?? (user && env.STRONGROOM_PASSWORD),
    tokenFile: hasToken || options.user ? options.tokenFile : env.STRONGROOM_TOKEN_FILE || undefined,
  };
}

function tokenOrigin({ tokenFile, tokenProvider, user }: ClientOptions): string | TokenProvider | undefined {
  // If one of these were ignored, the client would have the permissions of its certificate.
  if (tokenFile !== undefined && (typeof tokenFile !== "string" || !tokenFile))
    throw new InvalidError("tokenFile must be a path");
  if (tokenProvider !== undefined && typeof tokenProvider !== "function")
    throw new InvalidError("tokenProvider must be a function");
  if ([tokenFile, tokenProvider, user].filter(Boolean).length > 1) {
    throw new InvalidError("tokenFile, tokenProvider, and user are mutually exclusive");
  }
  return tokenFile ?? tokenProvider;
}

function loadCredentials(options: ClientOptions): { context: SecureContext; subject: string } {
  const [ca, cert, key] = (["ca", "certificate", "privateKey"] as const).map((name) => {
    const source = options[name];
    if (!source) return undefined;
    try {
      return typeof source === "string" ? readFileSync(source) : Buffer.from(source);
    } catch (error) {
      throw new InvalidError(`${name}: cannot read the file: ${(error as NodeJS.ErrnoException).code}`);
    }
  });
  if (!cert !== !key) throw new InvalidError("certificate and privateKey must be set together");
  try {
    if (ca) new X509Certificate(ca); // createSecureContext ignores an invalid CA
    return { context: createSecureContext({ ca, cert, key }), subject: cert ? new X509Certificate(cert).subject : "" };
  } catch (error) {
    throw new InvalidError(`ca, certificate, or privateKey is invalid: ${(error as NodeJS.ErrnoException).code}`);
  }
}

export class Config {
  readonly endpoints: string[];
  readonly onlyEndpoints: boolean;
  readonly noFollow: boolean;
  readonly onTakeover: ClientOptions["onTakeover"];
  readonly onCall: ClientOptions["onCall"];
  readonly timeoutMs: number;
  readonly silenceMs: number;
  readonly maxCalls: number;
  readonly user: string;
  readonly password: string;
  readonly tokenOrigin: string | TokenProvider | undefined;
  readonly certificateSubject: string;
  readonly #options: ClientOptions;
  #context: SecureContext;

  constructor(given: ClientOptions) {
    const options = given.endpoints === undefined ? withEnvironment(given) : { ...given };
    if (options.password && !options.user) throw new InvalidError("password is set without a user");
    this.endpoints = parseEndpoints(options.endpoints);
    this.onlyEndpoints = options.onlyEndpoints ?? false;
    this.noFollow = options.noFollow ?? false;
    this.onTakeover = options.onTakeover;
    if (this.onTakeover !== undefined && (typeof this.onTakeover !== "function" || this.noFollow)) {
      throw new InvalidError("onTakeover must be a function, and excludes noFollow");
    }
    this.onCall = options.onCall;
    this.timeoutMs = positive("timeoutMs", options.timeoutMs ?? 10_000);
    this.silenceMs = positive("silenceMs", options.silenceMs ?? 1000);
    this.maxCalls = positive("maxCalls", options.maxCalls ?? 16_384);
    this.user = options.user ?? "";
    this.password = options.password ?? "";
    this.tokenOrigin = tokenOrigin(options);
    const { context, subject } = loadCredentials(options);
    this.certificateSubject = subject;
    this.#context = context;
    this.#options = options;
  }

  /** Returns the credentials for a new connection, including a renewed certificate. */
  secureContext(): SecureContext {
    try {
      const { context, subject } = loadCredentials(this.#options);
      // Request IDs belong to an identity. Under another one, a retry would take effect a second time.
      if (subject === this.certificateSubject) this.#context = context;
    } catch {
      // The files are being replaced, so the previous ones still apply.
    }
    return this.#context;
  }
}
