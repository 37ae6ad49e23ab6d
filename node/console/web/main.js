// SPDX-License-Identifier: Apache-2.0
//
// Starts the console (docs/console.md): loads the node's settings, signs the user in, and opens the first page.
//
// The console has no authority of its own. It calls the public API as its user, and the cluster authorizes and audits each call.
// core/ has what all pages share, and each file in pages/ is one page, or one part of a person's page. All are loaded at the
// start, so that the console does not need the serving node afterward.
import { call } from "./core/api.js";
import { button, el, fill, name, notice } from "./core/dom.js";
import { UserError, explain } from "./core/errors.js";
import { loaded } from "./core/loading.js";
import { beginSignIn, finishSignIn } from "./core/oidc.js";
import { display, followLink, rememberLink, setRoutes } from "./core/router.js";
import { beginSession, callerName, endSession, session } from "./core/session.js";
import { accessRequestPage } from "./pages/access_request.js";
import { accessReviewPage } from "./pages/access_review.js";
import { approvalsPage } from "./pages/approvals.js";
import { certificatePage, earlierCertificatePage } from "./pages/certificate.js";
import { erasuresPage } from "./pages/erasures.js";
import { findPage } from "./pages/find.js";
import { holdsPage } from "./pages/holds.js";
import { peopleReadPage } from "./pages/people_read.js";
import { personPage } from "./pages/person.js";
import { recordsPage } from "./pages/records.js";
import { reportPage } from "./pages/report.js";

setRoutes({
  find: { title: "Find a person", render: findPage },
  person: { title: "Person", render: personPage, parent: "find" },
  records: { title: "Records", render: recordsPage, parent: "find" },
  accessRequest: { title: "Access request", render: accessRequestPage, parent: "find" },
  approvals: { title: "Approvals", render: approvalsPage },
  holds: { title: "Legal holds", render: holdsPage },
  erasures: { title: "Erasures", render: erasuresPage },
  certificate: { title: "Erasure", render: certificatePage, parent: "erasures" },
  earlierCertificate: { title: "Erasure", render: earlierCertificatePage, parent: "erasures" },
  accessReview: { title: "Access review", render: accessReviewPage },
  peopleRead: { title: "People read", render: peopleReadPage },
  report: { title: "Compliance report", render: reportPage },
});

/** Begins a session with `credential`, or with the browser's certificate if that is null. */
function enter(credential) {
  display("Signing in", () => [
    el("h1", "Signing in"),
    loaded(async () => {
      session.credential = credential;
      try {
        beginSession(await call("auth/describe-caller"));
      } catch (error) {
        session.credential = null; // no timer would end it
        if (error.name !== "AbortError") showSignIn(explain(error));
        return;
      }
      fill(
        document.getElementById("account"),
        el("span.soft", "Signed in as ", name(callerName())),
        button("Sign out", () => endSession("You have signed out."), "link"),
      );
      followLink();
    }),
  ]);
}

function showSignIn(message) {
  const { issuers, has_certificate: hasCertificate } = session.config;
  fill(document.getElementById("account"));
  display("Sign in", () =>
    el(
      "div.card.stack.narrow",
      el("h1", "Sign in"),
      message,
      el(
        "p",
        "Use this console to respond to access requests, place legal holds, erase people, and review who has seen their records.",
      ),
      el(
        "div.buttons",
        issuers.map((issuer) => button(`Sign in with ${issuer.name}`, () => beginSignIn(issuer), "primary")),
        hasCertificate && button("Sign in with my certificate", () => enter(null), "primary"),
      ),
      hasCertificate &&
        el(
          "p.soft",
          "Any person at this browser can sign in with its certificate, so lock your screen when you leave.",
        ),
      !hasCertificate &&
        issuers.length === 0 &&
        notice(
          "warn",
          "Single sign-on is not set up for the console, and your browser has presented no certificate. Contact an administrator.",
        ),
    ),
  );
}

async function start() {
  rememberLink();
  try {
    session.config = await (await fetch("/config.json", { cache: "no-store" })).json();
  } catch (cause) {
    const error = new UserError(
      "The console could not load its settings. Reload this page, or contact your operations team.",
      { cause },
    );
    display("Unavailable", () => [el("h1", "Unavailable"), explain(error)]);
    return;
  }
  fill(document.getElementById("cluster"), session.config.cluster);
  session.addEventListener("end", (event) => showSignIn(notice("plain", event.detail)));
  try {
    const credential = await finishSignIn(session.config.issuers);
    if (credential) enter(credential);
    else showSignIn();
  } catch (error) {
    showSignIn(explain(error));
  }
}

start();
