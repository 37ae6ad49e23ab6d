// SPDX-License-Identifier: Apache-2.0
//
// Provides nodes that misbehave at the level of HTTP/2, and a clock for the library's failure detection.

import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

/** The library's running intervals. They fire only in tick, so a busy machine cannot cause a failover. */
export const intervals = new Set();
globalThis.setInterval = (run, ms) => {
  const interval = { run, ms, unref: () => interval };
  intervals.add(interval);
  return interval;
};
globalThis.clearInterval = (interval) => intervals.delete(interval);

/** Lets 100 ms pass for each connection, or fires the intervals of another length. */
export async function tick(ms = 100) {
  await setTimeout(1);
  for (const interval of [...intervals]) if (interval.ms === ms) interval.run();
}

export async function until(condition, step = () => setTimeout(1)) {
  for (const start = performance.now(); !condition(); await step()) {
    if (performance.now() - start > 60_000) throw new Error(`timed out waiting for ${condition}`);
  }
}

async function listen(server) {
  // After GOAWAY, Node's server can stop reading, and its socket would keep the process alive.
  server.on("connection", (socket) => socket.unref());
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return server.address().port;
}

/** Responds to probes itself, and passes other calls to `serve`. The node with the ID 1 is the leader. */
export class FakeNode {
  calls = [];
  probes = 0;
  sockets = new Set();
  status = {};
  serve = (call) => call.reply();
  /** The network awaits this for each piece of at most 8 KiB. */
  delay = () => {};

  static async start(id = "1", settings = {}) {
    const node = new FakeNode();
    node.header = { cluster_id: "18446744073709551615", member_id: id, revision: "9007199254740993" };
    const server = http2.createServer({ settings: { initialWindowSize: 2 ** 24, ...settings } });
    server.on("session", (session) => session.setLocalWindowSize(2 ** 24));
    server.on("stream", (stream, headers) =>
      node.#receive(
        stream.on("error", () => {}),
        headers,
      ),
    );
    const port = await listen(server);
    const network = net.createServer({ noDelay: true }, (socket) => {
      const inner = net.connect({ port, host: "127.0.0.1", noDelay: true }).unref();
      node.sockets.add(socket.on("close", () => node.sockets.delete(socket)));
      for (const [from, to] of [
        [socket, inner],
        [inner, socket],
      ])
        node.#relay(from, to).catch(() => to.destroy());
    });
    node.url = `http://127.0.0.1:${await listen(network)}`;
    return node;
  }

  async #relay(from, to) {
    for await (const data of from.on("error", () => {})) {
      for (let at = 0; at < data.length; at += 8192) {
        const piece = data.subarray(at, at + 8192);
        await this.delay(piece);
        to.write(piece);
      }
    }
    to.end();
  }

  async #receive(stream, headers) {
    const body = await json(stream.iterator({ destroyOnReturn: false })).catch(() => {});
    if (!body) return;
    const send = (status, text) => {
      if (stream.closed || stream.destroyed) return;
      stream.respond({ ":status": status });
      stream.end(text);
    };
    const reply = (fields) => send(200, JSON.stringify({ header: this.header, ...fields }));
    const reject = (reason) => {
      const info = { "@type": "type.googleapis.com/google.rpc.ErrorInfo", domain: "strongroom", reason };
      send(
        400,
        JSON.stringify({ code: 3, details: [{ ...info, metadata: { outcome: "not_applied", retry: "never" } }] }),
      );
    };
    if (headers[":path"].includes("/member")) {
      this.probes++;
      const id = this.header.member_id;
      return reply({ leader: "1", members: [{ id, ID: id, role: "VOTER" }], ...this.status });
    }
    const name = headers["grpc-metadata-strongroom-request-cancel"] ? "cancel" : headers[":path"].split("/").at(-1);
    const call = {
      name,
      id: headers["grpc-metadata-strongroom-request-id"],
      stream,
      headers,
      body,
      send,
      reply,
      reject,
    };
    this.calls.push(call);
    this.serve(call);
  }
}
