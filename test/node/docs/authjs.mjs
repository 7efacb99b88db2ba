// Runs the Auth.js snippets of docs/how-to/configure-tokens.md against @auth/core. The
// next-auth package needs a Next.js server, so its wrapper around @auth/core is replaced.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Auth } from "@auth/core";
import { encode } from "@auth/core/jwt";
import { jwtVerify } from "jose";

const page = await readFile(new URL("../../../docs/how-to/configure-tokens.md", import.meta.url), "utf8");
const section = page.split(/^#+ /m).find((text) => text.startsWith("NextAuth"));
const snippet = (file) => [...section.matchAll(/^```js\n(.*?)^```/gms)].find(([, code]) => code.startsWith(`// ${file}\n`))?.[1];

/** Returns the URL of a module whose imports resolve to `imports` or to installed packages. */
function moduleOf(code, imports = {}) {
  const linked = code.replace(/from "([^"]+)"/g, (_, name) => `from "${imports[name] ?? import.meta.resolve(name)}"`);
  return `data:text/javascript;base64,${Buffer.from(linked).toString("base64")}`;
}

const nextAuth = moduleOf("export default (config) => ({ handlers: {}, auth: () => globalThis.readSession(config) });");
const defaultSetup = 'import NextAuth from "next-auth"; export const { auth } = NextAuth({ providers: [] });';
const setup = moduleOf(snippet("auth.js") ?? defaultSetup, { "next-auth": nextAuth });
const { GET } = await import(moduleOf(snippet("app/statuswire-token/route.js"), { "@/auth": setup }));

const cookieName = "authjs.session-token";
const authSecret = "a".repeat(32);
const appSecret = "s".repeat(48);

/** Calls the route as a browser with this session cookie. */
function requestToken(cookie, options) {
  globalThis.readSession = async (config) => {
    const request = new Request("http://localhost/auth/session", { headers: cookie ? { cookie: `${cookieName}=${cookie}` } : {} });
    return (await Auth(request, { ...config, ...options, secret: authSecret, trustHost: true, basePath: "/auth" })).json();
  };
  return GET();
}

async function subjectOf(response) {
  assert.equal(response.status, 200);
  const { payload } = await jwtVerify(await response.text(), Buffer.from(appSecret), { issuer: "app", algorithms: ["HS256"], requiredClaims: ["iat", "exp"] });
  assert.deepEqual(payload.conversations, [`${createHash("sha256").update(payload.sub).digest("hex")}-*`]);
  return payload.sub;
}

test("the Auth.js route signs a token for the session's user", async (t) => {
  const dir = await mkdtemp(join(tmpdir(), "authjs-"));
  await writeFile(join(dir, "app.secret"), `${appSecret}\n`);
  process.chdir(dir);
  t.after(() => {
    process.chdir(tmpdir());
    return rm(dir, { recursive: true });
  });

  await t.test("with a JWT session", async () => {
    const cookie = await encode({ token: { sub: "user-42", name: "Alice" }, secret: authSecret, salt: cookieName });
    assert.equal(await subjectOf(await requestToken(cookie)), "user-42");
  });

  await t.test("with a database session", async () => {
    const session = { sessionToken: "s1", userId: "user-43", expires: new Date(Date.now() + 3_600_000) };
    const unused = ["createUser", "getUser", "getUserByEmail", "getUserByAccount", "updateUser", "linkAccount", "createSession", "updateSession", "deleteSession"];
    const adapter = {
      ...Object.fromEntries(unused.map((name) => [name, () => null])),
      getSessionAndUser: () => ({ session, user: { id: session.userId, name: "Bob" } }),
    };
    assert.equal(await subjectOf(await requestToken(session.sessionToken, { adapter })), "user-43");
  });

  await t.test("and refuses a request without a session", async () => {
    assert.equal((await requestToken()).status, 401);
  });
});
