// SPDX-License-Identifier: Apache-2.0
//
// Generates request IDs, and determines whether the cluster still recognizes one. If it does not, a retry would be a
// second write. An ID carries what this check needs, so that another process can repeat the write:
//
//    12 hexadecimal digits of the time in ms, 4 of a hash of the identity, and 16 random ones
//
// If the write must stay with one cluster, a hash of that cluster's ID replaces the first 8 random digits.

import { createHash, randomBytes } from "node:crypto";

import { InvalidError } from "./errors.js";

/** The cluster guarantees ten minutes. The margin covers transit time and clock skew. */
const WINDOW_MS = 9 * 60_000;
const CLOCK_AHEAD_MS = 60_000;

export function identityHash(certificateSubject: string, user: string): string {
  return createHash("sha256").update(`${certificateSubject}\0${user}`).digest("hex").slice(0, 4);
}

function clusterHash(clusterId: string): string {
  return createHash("sha256").update(clusterId).digest("hex").slice(0, 8);
}

export class RequestId {
  readonly text: string;
  readonly #wallExpiry: number;
  readonly #monotonicExpiry: number;

  /** Creates a new ID, unless `repeat` is given. */
  constructor(identity: string, repeat?: string) {
    if (repeat !== undefined && !/^[0-9a-f]{32}$/.test(repeat)) throw new InvalidError("repeat is not a request ID");
    const now = Date.now();
    this.text = repeat ?? now.toString(16).padStart(12, "0") + identity + randomBytes(8).toString("hex");
    const created = parseInt(this.text.slice(0, 12), 16);
    const isRecognizable = this.text.startsWith(identity, 12) && created <= now + CLOCK_AHEAD_MS;
    this.#wallExpiry = isRecognizable ? Math.min(created, now) + WINDOW_MS : now;
    this.#monotonicExpiry = performance.now() + this.#wallExpiry - now;
  }

  /** Creates a new ID that names a cluster. */
  static forCluster(identity: string, clusterId: string): RequestId {
    const { text } = new RequestId(identity);
    return new RequestId(identity, text.slice(0, 16) + clusterHash(clusterId) + text.slice(24));
  }

  isForCluster(clusterId: string): boolean {
    return this.text.startsWith(clusterHash(clusterId), 16);
  }

  /** The monotonic clock stops while the machine is suspended, and the wall clock can jump backward, so both count. */
  get leftMs(): number {
    return Math.min(this.#wallExpiry - Date.now(), this.#monotonicExpiry - performance.now());
  }

  get isHalfExpired(): boolean {
    return this.leftMs < WINDOW_MS / 2;
  }
}
