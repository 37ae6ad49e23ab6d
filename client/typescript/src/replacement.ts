// SPDX-License-Identifier: Apache-2.0
//
// Binds a client to the first cluster that responds, and follows each cluster that takes over from it.
//
// A successor reports a higher generation of the same store (decision 0420). The client moves to it at once, and stops
// using even a predecessor that still serves, since its writes will be lost.
//
// An unrelated cluster is never followed. The client's own counts as replaced while an endpoint responds for such a
// cluster, and no node of its own has a leader. Both must last for a while, so that one wrong endpoint and an election
// are not mistaken for it.

import type { NodeStatus } from "./endpoint.js";
import { ReplacedError } from "./errors.js";
import { broken, Failure } from "./failure.js";
import type { Takeover } from "./types.js";

const CONFIRM_MS = 3000;
const STORE_ID_DIGITS = 16;

function hex(id: string): string {
  return BigInt(id).toString(16).padStart(16, "0");
}

export class Binding {
  /** In decimal. 0: no node has responded yet. */
  clusterId = "0";
  /** As in MemberStatusResponse. Empty: it is unknown. */
  #generation = "";
  /** A call has succeeded. Until then, even a client with noFollow can move to a successor. */
  #hasResults = false;
  #predecessors: string[] = [];
  /** Only a client with noFollow has one, because any other follows it. */
  #successor: string | undefined;
  #suspectedSince: number | undefined;
  #replacement: string | undefined;

  constructor(readonly noFollow: boolean) {}

  /** Takes the current status of each node that responds. Returns the takeover, if the client has now followed one. */
  update(nodes: NodeStatus[]): Takeover | undefined {
    const before = this.clusterId;
    if (this.clusterId === "0") this.clusterId = nodes[0]?.clusterId ?? "0";
    // Without its own generation, the client would overlook a successor that comes first in the list.
    this.#generation ||= nodes.find((node) => node.clusterId === this.clusterId && node.generation)?.generation ?? "";
    for (const node of nodes) {
      if (this.#isSuccessor(node)) {
        if (this.noFollow && this.#hasResults) this.#successor = node.clusterId;
        else this.#follow(node);
      }
      if (node.clusterId === this.clusterId && node.generation) this.#generation = node.generation;
      if (node.clusterId === this.clusterId && node.predecessors.length > 0) this.#predecessors = node.predecessors;
    }
    this.#checkReplacement(nodes);
    if (before === "0" || before === this.clusterId) return undefined;
    return { previousClusterId: hex(before), clusterId: hex(this.clusterId) };
  }

  /** Passes on the result of an attempt, unless a successor was found meanwhile, which may lack its effect. */
  async track<T>(attempt: Promise<T | Failure>): Promise<T | Failure> {
    const clusterId = this.clusterId;
    const result = await attempt;
    if (result instanceof Failure) return result;
    if (this.#successor || this.clusterId !== clusterId) return broken("", "the cluster has a successor", true);
    this.#hasResults = true;
    return result;
  }

  throwIfReplaced(): void {
    const other = this.#successor ?? this.#replacement;
    if (other) throw new ReplacedError(`cluster ${hex(this.clusterId)} was replaced by cluster ${hex(other)}`);
  }

  #isOfSameStore(node: NodeStatus): boolean {
    return this.#generation !== "" && node.generation.startsWith(this.#generation.slice(0, STORE_ID_DIGITS));
  }

  #isSuccessor(node: NodeStatus): boolean {
    // A node of 0.9.0 reports no generation, so its list alone shows a promotion.
    return this.#isOfSameStore(node) ? node.generation > this.#generation : node.predecessors.includes(this.clusterId);
  }

  #follow(node: NodeStatus): void {
    this.clusterId = node.clusterId;
    this.#generation = node.generation;
    this.#suspectedSince = this.#replacement = undefined;
  }

  #checkReplacement(nodes: NodeStatus[]): void {
    const other = nodes.find(
      (node) =>
        node.clusterId !== this.clusterId && !this.#isOfSameStore(node) && !this.#predecessors.includes(node.clusterId),
    );
    if (nodes.some((node) => node.clusterId === this.clusterId && node.hasLeader)) {
      this.#suspectedSince = this.#replacement = undefined;
    } else if (other) {
      this.#suspectedSince ??= performance.now();
      if (performance.now() - this.#suspectedSince >= CONFIRM_MS) this.#replacement = other.clusterId;
    } else {
      this.#suspectedSince = undefined;
    }
  }
}
