// SPDX-License-Identifier: Apache-2.0
//
// Binds a client to the first cluster that responds, and detects that another has replaced it.
//
// A cluster counts as replaced while an endpoint responds for another cluster, and no node of the client's own has a
// leader. Both must last for a while, so that one wrong endpoint and an election are not mistaken for it.
//
// A successor needs no such wait, because it lists the client's cluster as a predecessor (decision 0119). The client
// then stops using even a predecessor that still serves, since its writes will be lost.

import type { NodeStatus } from "./endpoint.js";
import { ReplacedError } from "./errors.js";
import { broken, Failure } from "./failure.js";

const CONFIRM_MS = 3000;

function hex(id: string): string {
  return BigInt(id).toString(16).padStart(16, "0");
}

export class Binding {
  /** In decimal. 0: no node has responded yet. */
  clusterId = "0";
  /** A call has succeeded. Until then, the client can move to a successor without notice. */
  #hasResults = false;
  readonly #predecessors = new Set<string>();
  #successor: string | undefined;
  #suspectedSince: number | undefined;
  #replacement: string | undefined;

  /** Takes the current status of each node that responds. */
  update(nodes: NodeStatus[]): void {
    for (const node of nodes) {
      const isSuccessor = node.predecessors.includes(this.clusterId);
      if (this.clusterId === "0" || (isSuccessor && !this.#hasResults)) this.clusterId = node.clusterId;
      else if (isSuccessor) this.#successor = node.clusterId;
      if (node.clusterId === this.clusterId) node.predecessors.forEach((id) => this.#predecessors.add(id));
    }
    const other = nodes.find((node) => node.clusterId !== this.clusterId && !this.#predecessors.has(node.clusterId));
    if (nodes.some((node) => node.clusterId === this.clusterId && node.hasLeader)) {
      this.#suspectedSince = this.#replacement = undefined;
    } else if (other) {
      this.#suspectedSince ??= performance.now();
      if (performance.now() - this.#suspectedSince >= CONFIRM_MS) this.#replacement = other.clusterId;
    } else {
      this.#suspectedSince = undefined;
    }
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
}
