// SPDX-License-Identifier: Apache-2.0
//
// Holds who is signed in, and ends that after inactivity. Nothing of a session is stored outside this page's memory.
import { button, el } from "./dom.js";
import { duration } from "./format.js";

const WARNING_MS = 60000;

/** Emits "end", whose detail is a sentence with the reason. */
export const session = Object.assign(new EventTarget(), {
  config: null, // config.json
  credential: null, // from oidc.js; null with a certificate
  caller: null, // the response of Auth.DescribeCaller; null if signed out
  openChanges: 0, // that were sent, and whose outcome has not been shown
});

let activeAt = 0;
let warning = null;

export const callerName = () => session.caller.user ?? session.caller.certificate;

/** Whether to offer holds and erasures. This only hides buttons: the cluster authorizes each call. */
export function mayChange() {
  const { administrator, roles = [] } = session.caller;
  return Boolean(administrator) || roles.includes("privacy-officer") || !roles.includes("audit");
}

export function noteActivity() {
  checkInactivity(); // the key that wakes a device must not continue an expired session
  activeAt = Date.now();
}

export function beginSession(caller) {
  session.caller = caller;
  activeAt = Date.now();
}

export function endSession(reason) {
  session.caller = session.credential = null;
  const detail =
    session.openChanges > 0 ? `${reason} After you sign in, check whether your last change was made.` : reason;
  session.dispatchEvent(new CustomEvent("end", { detail }));
}

function warn() {
  const dialog = el(
    "dialog.stack",
    { role: "alertdialog", "aria-label": "You are about to be signed out", close: () => dialog.remove() },
    el("h2", "You are about to be signed out"),
    el("p", "The console has not been used for a while."),
    button("Stay signed in", () => dialog.close(), "primary"),
  );
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

// This compares times instead of setting a timer, because timers stop while a device sleeps.
function checkInactivity() {
  if (!session.caller) return;
  const timeoutMs = session.config.idle_timeout_ms;
  const leftMs = activeAt + timeoutMs - Date.now();
  if (leftMs <= 0) endSession(`You were signed out after ${duration(timeoutMs)} without activity.`);
  else if (leftMs < Math.min(WARNING_MS, timeoutMs / 2) && !warning?.isConnected) warning = warn();
}

setInterval(checkInactivity, 500);
document.addEventListener("visibilitychange", checkInactivity);
for (const type of ["click", "keydown", "pointerdown", "wheel"]) {
  addEventListener(type, noteActivity, { capture: true, passive: true });
}
// The browser may keep the page in memory, and show it again for the Back button.
addEventListener("pagehide", () => session.caller && endSession("You were signed out when you left the console."));
