// SPDX-License-Identifier: Apache-2.0
//
// Runs oidc-provider for ../oidc_provider.py: node provider.js CERTIFICATE KEY PORT
// The paths below /test/ replace its operator and a person's browser. The package handles all others.
import { generateKeyPairSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { json, text } from "node:stream/consumers";

import Provider from "oidc-provider";

const [certificate, key, port] = process.argv.slice(2);
const settings = { lifetime: 3600, available: true, publishing: true };
const groupsOf = new Map([["billing", ["care"]]]);
const keys = [];
// A resource is urn:AUDIENCE. These clients need not name theirs.
const resources = { "strongroom-cli": "urn:strongroom", "care-app": "urn:care-app" };
let provider;

const client = (id, rest) => ({ client_id: id, redirect_uris: [], response_types: [], ...rest });
const configuration = {
  clients: [
    client("billing", {
      client_secret: "only-for-tests",
      token_endpoint_auth_method: "client_secret_post",
      grant_types: ["client_credentials"],
    }),
    ...Object.keys(resources).map((id) =>
      client(id, {
        token_endpoint_auth_method: "none",
        grant_types: ["urn:ietf:params:oauth:grant-type:device_code", "refresh_token"],
      }),
    ),
  ],
  features: {
    clientCredentials: { enabled: true },
    devInteractions: { enabled: false },
    deviceFlow: { enabled: true },
    revocation: { enabled: true },
    resourceIndicators: {
      defaultResource: (_, { clientId }) => resources[clientId],
      useGrantedResource: () => true,
      getResourceServerInfo: (_, resource) => ({
        scope: "",
        audience: resource.replace("urn:", ""),
        accessTokenFormat: "jwt",
      }),
    },
  },
  findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
  extraTokenClaims: (_, token) => ({ groups: groupsOf.get(token.accountId ?? token.clientId) }),
  issueRefreshToken: () => true,
  ttl: { AccessToken: () => settings.lifetime, ClientCredentials: () => settings.lifetime },
};

const findCode = (userCode) => provider.DeviceCode.findByUserCode(userCode.replace("-", ""));
function restart() {
  provider = new Provider(`https://127.0.0.1:${port}`, { ...configuration, jwks: { keys } });
  provider.on("server_error", (_, error) => console.error(error));
}

// The package leaves the login form to its operator.
async function interact(request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === "GET") {
    response.setHeader("content-type", "text/html");
    response.end(
      '<form method="post"><label for="a">Account</label><input id="a" name="account"><button>Log in</button></form>',
    );
    return;
  }
  const accountId = new URLSearchParams(await text(request)).get("account");
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  await provider.interactionFinished(
    request,
    response,
    groupsOf.has(accountId)
      ? { login: { accountId }, consent: { grantId: await grant.save() } }
      : { error: "access_denied", error_description: `there is no account ${accountId}` },
  );
}

const controls = {
  configure: (changes) => Object.assign(settings, changes),
  // The package reads its keys only once, and signs with the first.
  rotate() {
    keys.unshift(generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" }));
    restart();
  },
  registerConsole({ origins, accounts }) {
    configuration.clients.push(
      client("strongroom-console", {
        token_endpoint_auth_method: "none",
        grant_types: ["authorization_code", "refresh_token"],
        response_types: ["code"],
        redirect_uris: origins.map((origin) => `${origin}/`),
      }),
    );
    configuration.clientBasedCORS = (_, origin) => origins.includes(origin);
    for (const [account, groups] of Object.entries(accounts)) groupsOf.set(account, groups);
    restart();
  },
  async approve({ userCode, accountId, groups }) {
    const code = await findCode(userCode);
    const { scope, resource } = code.params;
    const grant = new provider.Grant({ accountId, clientId: code.clientId });
    grant.addOIDCScope(scope ?? "");
    groupsOf.set(accountId, groups);
    await Object.assign(code, { accountId, scope, resource, grantId: await grant.save() }).save();
  },
  deny: async ({ userCode }) => Object.assign(await findCode(userCode), { error: "access_denied" }).save(),
};

controls.rotate();
createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, async (request, response) => {
  if (request.url.startsWith("/test/")) {
    await controls[request.url.slice("/test/".length)](await json(request));
    response.end();
  } else if (request.url.startsWith("/interaction/")) {
    await interact(request, response);
  } else if (settings.available && (settings.publishing || request.url !== "/jwks")) {
    provider.callback()(request, response);
  } else {
    response.writeHead(503).end();
  }
}).listen(port, "127.0.0.1");
