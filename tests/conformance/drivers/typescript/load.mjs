// SPDX-License-Identifier: Apache-2.0
//
// Runs the benchmark's loops, alike for the library and for PostgreSQL.

export async function load({ keys, in_flight, seconds }, call) {
  const start = performance.now();
  let calls = 0;
  async function loop(_, number) {
    while (performance.now() - start < seconds * 1000) {
      await call(keys[Math.floor(Math.random() * keys.length)], number);
      calls++;
    }
  }
  await Promise.all(Array.from({ length: in_flight }, loop));
  return { calls, seconds: (performance.now() - start) / 1000 };
}
