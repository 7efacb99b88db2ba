// The application of docs/how-to/grant-access-in-the-token.md with one of its pages, in Chromium.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { MAY_HANG, until } from "../../node/until.mjs";
import { http, launch, newContext } from "../chromium.mjs";

const { APPLICATION: application, PAGE: file, STATUSWIRE_DATA: data } = process.env;
const service = (await readFile(join(data, "keys/service.token"), "utf8")).trim();
const patience = MAY_HANG.timeout;

async function send(method, path, body) {
  const headers = { Authorization: `Bearer ${service}` };
  const reply = await fetch(`${http}/v1/conversations/${path}`, { method, headers, body: JSON.stringify(body) });
  assert.ok(reply.ok, await reply.text());
}

const start = (conversation) => send("PUT", `${conversation}/runs/import`, { title: "Import", timeout: "1h" });

/** Adds a line to the run's text. */
const report = (conversation, text) =>
  send("POST", `${conversation}/statuses`, { category: "engine", run: "import", append: "log", text: `${text}\n` });

async function act(path, user = "alice") {
  const reply = await fetch(application + path, { method: "POST", headers: { Cookie: `user=${user}` } });
  return reply.status;
}

async function openAs(browser, user, problems) {
  const context = await newContext(browser);
  await context.request.get(`${application}login/${user}`);
  const page = await context.newPage();
  page.setDefaultTimeout(patience);
  page.on("pageerror", (error) => problems.push(`${user}: ${error}`));
  await page.goto(application + file);
  page.on("framenavigated", () => problems.push(`${user}'s page has reloaded`));
  const within = (conversation, text) => page.locator(`#${conversation}`).getByText(text).filter({ visible: true });
  return {
    sees: (conversation, text) => within(conversation, text).first().waitFor(),
    count: (conversation, text) => within(conversation, text).count(),
  };
}

const noAccess = /access|not available|not yours/i;

test("alice shares a conversation with bob, removes him, and deletes it", { timeout: 4 * patience }, async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  await Promise.all([start("alice-import"), start("bob-import")]);
  await Promise.all([report("alice-import", "first row"), report("bob-import", "own row 1")]);
  const problems = [];
  const [alice, bob] = await Promise.all(["alice", "bob"].map((user) => openAs(browser, user, problems)));
  await alice.sees("alice-import", "first row");
  await bob.sees("bob-import", "own row 1");
  await bob.sees("alice-import", noAccess);
  for (const user of ["bob", "alice-2", "alice.smith"]) assert.equal(await act("share/alice-import/bob", user), 404);

  assert.equal(await act("share/alice-import/bob"), 200);
  await bob.sees("alice-import", "first row");
  await report("alice-import", "shared row");
  await Promise.all([alice, bob].map((user) => user.sees("alice-import", "shared row")));

  assert.equal(await act("remove/alice-import/bob"), 200);
  await Promise.all([report("alice-import", "private row"), report("bob-import", "own row 2")]);
  await Promise.all([alice.sees("alice-import", "private row"), bob.sees("bob-import", "own row 2")]);
  await bob.sees("alice-import", noAccess);
  assert.equal(await bob.count("alice-import", /row|Running/), 0);

  assert.equal(await act("share/alice-import/bob"), 200);
  await bob.sees("alice-import", "private row");
  assert.equal(await act("delete/alice-import"), 200);
  for (const user of [alice, bob]) {
    await until(async () => (await user.count("alice-import", /row|Running/)) === 0, "an empty conversation", patience);
  }

  await report("bob-import", "own row 3");
  await bob.sees("bob-import", "own row 3");
  for (const row of [1, 2, 3]) assert.equal(await bob.count("bob-import", `own row ${row}`), 1);
  assert.equal(await bob.count("bob-import", /own row 1[^]*own row 1/), 0);
  assert.deepEqual(problems, []);
});
