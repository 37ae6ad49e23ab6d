// SPDX-License-Identifier: Apache-2.0
//
// Runs the benchmark's load on PostgreSQL (../../README.md).

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

import pg from "pg";

import { load } from "./load.mjs";

for await (const line of createInterface({ input: process.stdin })) {
  const op = JSON.parse(line);
  const { host, port, user, database } = op;
  // Without a host here, pg verifies the certificate of an IP address against the name localhost.
  const ssl = { host, ca: readFileSync(op.ca), cert: readFileSync(op.certificate), key: readFileSync(op.private_key) };
  const clients = Array.from(
    { length: op.in_flight },
    () => new pg.Client({ host, port, user, database, ssl: { ...ssl } }),
  );
  await Promise.all(clients.map((client) => client.connect()));
  const result = await load(op, async (key, number) => {
    const { rows } = await clients[number].query({ name: "load", text: op.sql, values: [key, op.text] });
    if (rows.length !== 1) throw new Error(`${rows.length} rows for ${key}`);
  });
  await Promise.all(clients.map((client) => client.end()));
  console.log(JSON.stringify({ id: op.id, result }));
}
