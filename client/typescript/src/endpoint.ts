// SPDX-License-Identifier: Apache-2.0
//
// Keeps the connection to one address, and probes the node behind it. MemberStatus reports all that routing needs, but
// only to a user. Without a valid token, MemberList reveals the members to a client with a certificate. And any client
// learns the generation, which includes the cluster's ID, from the rejection of a call for another cluster.

import { Connection, type ConnectionOwner } from "./connection.js";
import { StrongroomError } from "./errors.js";
import { Failure } from "./failure.js";
import { Scope } from "./scope.js";
import type * as wire from "./wire.js";

const PROBE_TIMEOUT_MS = 15_000;
/** Cluster IDs are random 64-bit numbers, so each node rejects a call that names this one. */
const NO_CLUSTER = "1";
const CLUSTER_ID_DIGITS = 16;

/** What a node has reported. */
export interface NodeStatus {
  clusterId: string;
  memberId: string;
  term: bigint;
  hasLeader: boolean;
  isLeader: boolean;
  members: { id: string; urls: string[]; isVoter: boolean }[];
  /** The clusters that this one continues through promotions. */
  predecessors: string[];
  /** As in MemberStatusResponse. Empty: it is unknown. */
  generation: string;
}

function identify({ header }: wire.Header): Pick<NodeStatus, "clusterId" | "memberId" | "term"> {
  return {
    clusterId: header.cluster_id ?? "0",
    memberId: header.member_id ?? "0",
    term: BigInt(header.raft_term ?? 0),
  };
}

export class Endpoint {
  connection: Connection | undefined;
  /** From the last probe, unless that has failed. */
  status: NodeStatus | undefined;
  problem = "not responding";
  isProbing = false;
  /** The result of its first probe has been considered. */
  wasProbed = false;
  // These are times of performance.now().
  nextProbeAt = 0;
  failedAt = -Infinity;
  leaderlessSince: number | undefined;
  /** Each rejected probe is an audit entry, so a token is not tried again on the same connection. */
  #rejectedToken: string | undefined;

  constructor(
    readonly url: string,
    readonly isConfigured: boolean,
  ) {}

  /** Updates the status. The token is undefined until the login, and empty if none is needed. Never rejects. */
  async probe(owner: ConnectionOwner, token: string | undefined): Promise<void> {
    const scope = new Scope(PROBE_TIMEOUT_MS).unref();
    this.isProbing = true;
    try {
      if (!this.connection?.acceptsAttempts) {
        this.connection = new Connection(this.url, owner);
        this.#rejectedToken = this.leaderlessSince = undefined;
      }
      const connection = this.connection;
      this.status =
        (await this.#readStatus(connection, scope, token)) ?? (await this.#readWithoutLogin(connection, scope));
    } catch (error) {
      this.status = undefined;
      this.problem = (error as Error).message;
      this.connection?.drain();
    } finally {
      this.isProbing = false;
      scope.release();
    }
  }

  async #readStatus(connection: Connection, scope: Scope, token: string | undefined): Promise<NodeStatus | undefined> {
    if (token === undefined || token === this.#rejectedToken) return undefined;
    const headers: wire.Headers = token ? { authorization: token } : {};
    const method = "strongroom/cluster/member-status";
    const response = await connection.send({ method, body: "{}", headers, stalls: 0 }, scope);
    if (response instanceof Failure) {
      const { code, reason } = response.error;
      if (!reason) throw response.error;
      if (code === "UNAUTHENTICATED" || code === "DENIED" || code === "INVALID") this.#rejectedToken = token;
      return undefined;
    }
    return {
      ...identify(response),
      hasLeader: response.leader !== undefined,
      isLeader: response.leader === response.header.member_id,
      members: (response.members ?? []).map((member) => ({
        id: member.id ?? "0",
        urls: member.client_urls ?? [],
        isVoter: member.role === "VOTER",
      })),
      predecessors: response.predecessors ?? [],
      generation: response.generation ?? "",
    };
  }

  async #readWithoutLogin(connection: Connection, scope: Scope): Promise<NodeStatus> {
    const generation = await this.#readGeneration(connection, scope);
    try {
      return { ...(await this.#listMembers(connection, scope)), generation };
    } catch (error) {
      if (!generation || !(error instanceof StrongroomError && error.reason)) throw error;
      // The client has no certificate. The node must still get calls, or the client could never log in.
      const clusterId = BigInt(`0x${generation.slice(-CLUSTER_ID_DIGITS)}`).toString();
      const unknown = { memberId: "0", term: 0n, hasLeader: false, isLeader: false, members: [], predecessors: [] };
      return { ...unknown, clusterId, generation };
    }
  }

  async #readGeneration(connection: Connection, scope: Scope): Promise<string> {
    const headers = { "grpc-metadata-strongroom-cluster-id": NO_CLUSTER };
    const method = "strongroom/cluster/member-status";
    const response = await connection.send({ method, body: "{}", headers, stalls: 0 }, scope);
    return response instanceof Failure ? (response.error.details.generation ?? "") : "";
  }

  async #listMembers(connection: Connection, scope: Scope, hasLeader = true): Promise<NodeStatus> {
    const headers = { "grpc-metadata-hasleader": String(hasLeader) };
    const response = await connection.send({ method: "cluster/member/list", body: "{}", headers, stalls: 0 }, scope);
    if (response instanceof Failure) {
      if (hasLeader && response.error.reason === "NO_LEADER") return this.#listMembers(connection, scope, false);
      throw response.error;
    }
    const members = (response.members ?? []).map((member) => ({
      id: member.ID ?? "0",
      urls: member.clientURLs ?? [],
      isVoter: !member.isLearner,
    }));
    return { ...identify(response), hasLeader, isLeader: false, members, predecessors: [], generation: "" };
  }
}
