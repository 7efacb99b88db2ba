// The page, the console and the npm package behind a proxy. Both addresses end with /status.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { httpFallback } from "../../../client/dist/http.js";
import { createClient } from "../../../client/dist/mod.js";
import { createPublisher } from "../../../client/dist/server.js";
import { inSeconds, signToken } from "../../node/server.mjs";
import { http, launch, link, openPage, shows } from "../chromium.mjs";

const WebSocket = createRequire(new URL("../../node/", import.meta.url))("ws");
const admin = process.env.STATUSWIRE_ADMIN;
const keyToken = async (name) => (await readFile(`${process.env.STATUSWIRE_DATA}/keys/${name}.token`, "utf8")).trim();
const token = () => signToken({ sub: "alice", exp: inSeconds(3600) });

let browser;
before(async () => (browser = await launch()));
after(() => browser?.close());

/** Opens the address, and collects the requests that leave it or find nothing. */
async function open(t, url, path = "") {
  const strays = [];
  const record = (response) => (response.status() === 404 || !response.url().startsWith(url)) && strays.push(response.url());
  return { strays, page: await openPage(t, browser, { url: url + path, ignoreHTTPSErrors: true, before: (page) => page.on("response", record) }) };
}

test("the page goes live", async (t) => {
  const { page, strays } = await open(t, http);
  await shows(link(page), /^Live$/);
  assert.deepEqual(strays, []);
});

test("a read-only link opens", async (t) => {
  const { stdout } = await promisify(execFile)(process.env.STATUSWIRE_BIN, ["share", "demo", "later", "--data", process.env.STATUSWIRE_DATA, "--public-url", http]);
  const { page, strays } = await open(t, http, stdout.trim().slice(http.length));
  await shows(page.locator(".notice"), /“later” has not started/);
  assert.deepEqual(strays, []);
});

test("the console signs in, follows links and reloads a nested view", async (t) => {
  const { page, strays } = await open(t, admin);
  await page.getByLabel("Token", { exact: true }).fill(await keyToken("operator"));
  await page.keyboard.press("Enter");
  for (const name of ["Conversations", "demo"]) await page.getByRole("link", { name, exact: true }).first().click();
  assert.equal(page.url(), `${admin}/console/conversations/demo`);
  await page.reload();
  await shows(page.locator("main"), /alice/);
  const links = await page.locator("a[href]").evaluateAll((all) => all.map(({ href }) => href));
  assert.deepEqual([...strays, ...links.filter((href) => !href.startsWith(`${admin}/console/`))], []);
});

test("tabs that share a connection need no last slash", async (t) => {
  const { page } = await open(t, http);
  await page.route("**/client/**", (route) => route.fulfill({ path: `../../client/dist/${route.request().url().split("/client/")[1]}` }));
  await page.evaluate(async (jwt) => {
    const [core, { sharedWebSocket }] = await Promise.all([import("/client/mod.js"), import("/client/shared.js")]);
    const subscribe = () => core.createClient({ servers: "/status", token: jwt, WebSocket: sharedWebSocket() }).conversation("demo").subscribe();
    await subscribe();
    await subscribe();
  }, await token());
});

for (const slash of ["", "/"]) {
  for (const [name, wrap] of Object.entries({ alone: (socket) => socket, "with the HTTP fallback": (socket) => httpFallback({ WebSocket: socket, patienceMillis: 60_000 }) })) {
    test(`the client opens a WebSocket at /status${slash}, ${name}`, async (t) => {
      let opened = 0;
      class Counted extends WebSocket {
        constructor(url) {
          super(url);
          this.on("open", () => opened++);
        }
      }
      const client = createClient({ servers: http + slash, token, WebSocket: wrap(Counted), waitOnFirstConnect: false, timeoutMillis: 60_000 });
      t.after(() => client.close());
      const subscription = await client.conversation("demo").subscribe();
      await createPublisher({ url: http + slash, token: await keyToken("service") }).publish("demo", { category: "tool", text: t.name });
      for await (const { text } of subscription) if (text === t.name) break;
      assert.equal(opened, 1);
    });
  }
}
