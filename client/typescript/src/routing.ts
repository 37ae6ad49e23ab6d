// SPDX-License-Identifier: Apache-2.0
//
// Chooses the node for each attempt, and discovers the members. It prefers the leader, because a follower would have to
// contact that. All nodes are probed every few seconds, and more often while calls fail or wait.

import { isTls, parseEndpoint, type Config } from "./config.js";
import type { Connection, ConnectionOwner } from "./connection.js";
import { Endpoint, type NodeStatus } from "./endpoint.js";
import { Binding } from "./replacement.js";
import type { Takeover } from "./types.js";

const IDLE_PROBE_MS = 5000;
const PROBE_PAUSE_MS = 100;
const CONNECT_PAUSE_MS = 300;
const START_WAIT_MS = 500;
const AVOID_MS = 2000;
/** Longer than an election. */
const RECONNECT_MS = 5000;
const ENDPOINTS_MAX = 64;

function isVoter(status: NodeStatus): boolean {
  return status.members.some((member) => member.id === status.memberId && member.isVoter);
}

export class Router implements ConnectionOwner {
  readonly connections = new Set<Connection>();
  readonly binding: Binding;
  readonly #token: () => string | undefined;
  #endpoints: Endpoint[];
  /** The highest term in which a node has a leader. */
  #term = 0n;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** When the first node responded, as a time of performance.now(). */
  #boundAt: number | undefined;

  constructor(
    readonly config: Config,
    token: () => string | undefined,
  ) {
    this.#token = token;
    this.binding = new Binding(config.noFollow);
    this.#endpoints = [...new Set(config.endpoints)].map((url) => new Endpoint(url, true));
  }

  /** Returns the best endpoint with a ready connection to the client's cluster, if there is one. */
  choose(): Endpoint | undefined {
    this.binding.throwIfReplaced();
    const now = performance.now();
    let best: Endpoint | undefined;
    let bestRank = -1;
    for (const endpoint of this.#endpoints) {
      const status = this.#usableStatus(endpoint);
      if (!status) continue;
      const isAvoided = now - endpoint.failedAt < AVOID_MS;
      // Each criterion takes precedence over all later ones. Among equals, the oldest failure wins, so retries rotate.
      const criteria = [this.#isHealthy(status), isVoter(status), !isAvoided, !isAvoided && status.isLeader];
      const rank = criteria.reduce((sum, holds) => 2 * sum + Number(holds), 0);
      if (!best || rank > bestRank || (rank === bestRank && endpoint.failedAt < best.failedAt)) {
        best = endpoint;
        bestRank = rank;
      }
    }
    return best;
  }

  /** Whether writes must still wait, because an endpoint may be about to report a successor of the first cluster. */
  get isStarting(): boolean {
    const isRecent = this.#boundAt === undefined || performance.now() - this.#boundAt < START_WAIT_MS;
    return isRecent && this.#endpoints.some((endpoint) => endpoint.isConfigured && !endpoint.wasProbed);
  }

  hasAlternative(url: string): boolean {
    this.probeAll();
    return this.#endpoints.some((endpoint) => {
      const status = this.#usableStatus(endpoint);
      return endpoint.url !== url && status !== undefined && this.#isHealthy(status) && isVoter(status);
    });
  }

  avoid(endpoint: Endpoint): void {
    endpoint.failedAt = performance.now();
  }

  /** Returns a phrase for each node that cannot serve calls. */
  problems(): string[] {
    return this.#endpoints.flatMap(({ url, status, problem, connection }) => {
      if (!status) return `${url}: ${problem}`;
      if (status.clusterId !== this.binding.clusterId) return `${url}: belongs to another cluster`;
      if (connection?.state !== "ready") return `${url}: not responding`;
      return this.#isHealthy(status) ? [] : `${url}: no leader`;
    });
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    for (const connection of this.connections) connection.close("the client is closed");
  }

  #usableStatus({ status, connection }: Endpoint): NodeStatus | undefined {
    return connection?.state === "ready" && status?.clusterId === this.binding.clusterId ? status : undefined;
  }

  #isHealthy(status: NodeStatus): boolean {
    return status.hasLeader && status.term >= this.#term;
  }

  // ---- Probes ----

  /** Starts a probe of each node that has not just had one. */
  probeAll(ignoresPause = false): void {
    if (this.#isClosed) return;
    this.#timer ??= setInterval(() => this.probeAll(), IDLE_PROBE_MS).unref();
    for (const endpoint of this.#endpoints) {
      if (!endpoint.isProbing && (ignoresPause || performance.now() >= endpoint.nextProbeAt))
        void this.#probe(endpoint);
    }
  }

  async #probe(endpoint: Endpoint): Promise<void> {
    await endpoint.probe(this, this.#token());
    if (this.#isClosed) return;
    const takeover = this.binding.update(this.#endpoints.flatMap((each) => each.status ?? []));
    endpoint.wasProbed = true;
    if (endpoint.status) this.#boundAt ??= performance.now();
    if (takeover) this.#leavePredecessor(takeover);
    this.#term = 0n;
    for (const status of this.#endpoints.map((each) => this.#usableStatus(each))) {
      if (status?.hasLeader && status.term > this.#term) this.#term = status.term;
    }
    const status = this.#usableStatus(endpoint);
    const now = performance.now();
    endpoint.nextProbeAt = now + (status ? PROBE_PAUSE_MS : CONNECT_PAUSE_MS);
    endpoint.leaderlessSince = status?.hasLeader ? undefined : (endpoint.leaderlessSince ?? now);
    // The address may be that of a load balancer, which routes a new connection to a better node.
    if (!status || now - (endpoint.leaderlessSince ?? now) >= RECONNECT_MS) endpoint.connection?.drain();
    if (status && !this.config.onlyEndpoints) this.#discover(endpoint, status);
  }

  /** Moves the attempts that wait at the old cluster to the new one, and notifies the application. */
  #leavePredecessor(takeover: Takeover): void {
    for (const { status, connection } of this.#endpoints) {
      if (status && status.clusterId !== this.binding.clusterId) connection?.close("the cluster has a successor");
    }
    // The warning omits the error, which may quote a record.
    Promise.resolve(takeover)
      .then(this.config.onTakeover)
      .catch(() => process.emitWarning("strongroom: onTakeover has failed"));
  }

  #discover(reporter: Endpoint, status: NodeStatus): void {
    const reached = this.#endpoints
      .filter((each) => each.isConfigured)
      .map((each) => this.#usableStatus(each)?.memberId);
    const urls = status.members
      .filter((member) => !reached.includes(member.id))
      .flatMap((member) => member.urls.flatMap((url) => parseEndpoint(url) ?? []))
      .filter((url) => isTls(url) === isTls(reporter.url));
    // The list of a standby or an unhealthy node may be stale, so it can add endpoints but not remove them.
    if (this.#isHealthy(status) && isVoter(status)) {
      const removed = this.#endpoints.filter((each) => !each.isConfigured && !urls.includes(each.url));
      for (const endpoint of removed) endpoint.connection?.drain();
      this.#endpoints = this.#endpoints.filter((each) => !removed.includes(each));
    }
    for (const url of urls) {
      if (this.#endpoints.length >= ENDPOINTS_MAX || this.#endpoints.some((each) => each.url === url)) continue;
      const endpoint = new Endpoint(url, false);
      this.#endpoints.push(endpoint);
      void this.#probe(endpoint);
    }
  }
}
