// An OpenID provider on loopback: node provider.mjs REDIRECT-URL [ISSUER CLIENT-SECRET]. It prints its URL, which is the
// default issuer. Another issuer is the address of a proxy.
// Mallory claims Alice's address, which is not verified. A file NAME.disabled disables an account.
// Those whose name begins with dev are in the group team-web, until there is a file NAME.left.
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import Provider from "oidc-provider";
import { setStorage } from "oidc-provider/lib/adapters/memory_adapter.js";

// By default, the provider drops records once 1,000 to 2,000 newer ones exist. A few hundred
// sign-ins would then end the session of whoever came first.
setStorage(new Map());

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const [redirect, issuer, secret] = process.argv.slice(2);
const address = `http://localhost:${server.address().port}`;

const claimsOf = (name) => ({
  sub: name,
  email: `${name === "mallory" ? "alice" : name}@example.org`,
  email_verified: name !== "mallory",
  groups: name.startsWith("dev") && !existsSync(`${name}.left`) ? ["staff", "team-web"] : ["staff"],
});

const provider = new Provider(issuer ?? address, {
  clients: [{ client_id: "keysteward", redirect_uris: [redirect], ...(secret ? { client_secret: secret } : { token_endpoint_auth_method: "none" }) }],
  claims: { email: ["email", "email_verified", "groups"] },
  findAccount: (_, name) => (existsSync(`${name}.disabled`) ? undefined : { accountId: name, claims: () => claimsOf(name) }),
});
provider.proxy = Boolean(issuer);
server.on("request", provider.callback());
console.log(address);
console.info = console.error;
