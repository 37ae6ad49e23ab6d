# SPDX-License-Identifier: Apache-2.0
"""Scripts with which a test observes or disturbs the calls and the clock of an open console."""

# Lets the first `skipped` calls of a path pass. The cluster executes the next one, but its response is lost at release().
LOSE_RESPONSE = """
let [path, skipped] = arguments;
const original = window.fetch;
window.release = null;
window.fetch = async (url, options) => {
  const response = await original(url, options);
  if (!url.endsWith(path) || response.status >= 500 || skipped-- > 0) return response;
  window.fetch = original;
  window.servedBy = new URL(url).origin;
  await new Promise(resolve => { window.release = resolve; });
  throw new TypeError("Failed to fetch");
};"""
# Keeps the bearer token and the response of each call.
RECORD_CALLS = """
const original = window.fetch;
window.calls = [];
window.fetch = async (url, options) => {
  const response = await original(url, options);
  calls.push({url, token: options.headers?.authorization?.slice(7), body: await response.clone().json()});
  return response;
};"""
ADVANCE_CLOCK = "const now = Date.now; Date.now = () => now() + arguments[0] * 1000"
