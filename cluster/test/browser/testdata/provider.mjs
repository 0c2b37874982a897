// An OpenID provider on loopback: node provider.mjs REDIRECT-URL. It prints its issuer URL.
// Mallory claims Alice's address, which is not verified. A file NAME.disabled disables an account.
// Those whose name begins with dev are in the group team-web, until there is a file NAME.left.
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import Provider from "oidc-provider";

const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const issuer = `http://localhost:${server.address().port}`;

const claimsOf = (name) => ({
  sub: name,
  email: `${name === "mallory" ? "alice" : name}@example.org`,
  email_verified: name !== "mallory",
  groups: name.startsWith("dev") && !existsSync(`${name}.left`) ? ["staff", "team-web"] : ["staff"],
});

const provider = new Provider(issuer, {
  clients: [{ client_id: "keysteward", token_endpoint_auth_method: "none", redirect_uris: [process.argv[2]] }],
  claims: { email: ["email", "email_verified", "groups"] },
  findAccount: (_, name) => (existsSync(`${name}.disabled`) ? undefined : { accountId: name, claims: () => claimsOf(name) }),
});
server.on("request", provider.callback());
console.log(issuer);
console.info = console.error;
