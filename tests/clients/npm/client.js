// SPDX-License-Identifier: Apache-2.0
// Keys, watchers, leases, locks and elections through npm's etcd3, as a user.
// Prints "ok" when all is as it should be.
"use strict";

const assert = require("assert");
const { once } = require("events");
const fs = require("fs");
const { Etcd3 } = require("etcd3");

const [endpoint, ca, certificate, key] = process.argv.slice(2);

async function watchALease(client) {
  const watcher = await client.watch().prefix("leased/").withPreviousKV().create();
  const [put, deleted] = [once(watcher, "put"), once(watcher, "delete")];
  const lease = client.lease(60);
  await lease.put("leased/a").value("1");
  assert.strictEqual((await put)[0].lease, await lease.grant());
  assert.strictEqual((await lease.keepaliveOnce()).TTL, "60");
  await lease.revoke();
  assert.strictEqual((await deleted)[1].value.toString(), "1");
  await watcher.cancel();
}

async function lock(client) {
  await client.lock("lock").do(() => assert.rejects(client.lock("lock").acquire(), /Failed to acquire/));
  assert.strictEqual(await client.lock("lock").do(() => "free again"), "free again");
}

async function elect(client) {
  const election = client.election("vote");
  const first = await election.campaign("first").wait();
  const second = election.campaign("second");
  const elected = second.wait();
  while ((await client.getAll().prefix("election/vote").count()) < 2);
  const observer = await election.observe();
  assert.strictEqual(observer.leader(), "first");
  const changed = once(observer, "change");
  await first.resign();
  await elected;
  assert.strictEqual((await changed)[0], "second");
  await observer.cancel();
  await second.resign();
}

async function main() {
  const client = new Etcd3({
    hosts: endpoint,
    auth: { username: "service", password: "only-for-tests" },
    credentials: {
      rootCertificate: fs.readFileSync(ca),
      certChain: fs.readFileSync(certificate),
      privateKey: fs.readFileSync(key),
    },
  });
  try {
    await client.put("/service/a").value("1");
    assert.strictEqual(await client.get("/service/a").string(), "1");
    assert.strictEqual(await client.get("/service/nothing").string(), null);

    await client.put("/service/b").value("2");
    await client.put("/service/c").value("3");
    const all = await client.getAll().prefix("/service/").strings();
    assert.deepStrictEqual(all, { "/service/a": "1", "/service/b": "2", "/service/c": "3" });
    const limited = await client.getAll().prefix("/service/").sort("Key", "Descend").limit(1).keys();
    assert.deepStrictEqual(limited, ["/service/c"]);
    assert.strictEqual(await client.getAll().prefix("/service/").count(), 3);

    const taken = await client
      .if("/service/a", "Value", "==", "1")
      .then(client.put("/service/a").value("4"), client.get("/service/a"))
      .else(client.delete().key("/service/a"))
      .commit();
    assert.strictEqual(taken.succeeded, true);
    assert.strictEqual(await client.get("/service/a").string(), "4");
    const notTaken = await client
      .if("/service/a", "Version", "==", 0)
      .then(client.put("/service/a").value("5"))
      .commit();
    assert.strictEqual(notTaken.succeeded, false);

    const deleted = await client.delete().key("/service/b");
    assert.strictEqual(deleted.deleted, "1");
    assert.strictEqual((await client.delete().prefix("/service/")).deleted, "2");
    assert.strictEqual(await client.getAll().prefix("/service/").count(), 0);
    await assert.rejects(client.put("").value("x"), /key is not provided/);
    await assert.rejects(client.get("other").string(), /permission denied/);
    for (const check of [watchALease, lock, elect]) {
      await check(client.namespace("/service/"));
    }
    console.log("ok");
  } finally {
    client.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
