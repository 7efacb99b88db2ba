// The examples that show a timeline in React, Vue, Svelte and without any of them, in
// Chromium, served by Vite as whoever copies one has it.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { freePort } from "../../node/client/port.mjs";
import { connectAs, newConversation, startService, statuswire } from "../../node/server.mjs";
import { MAY_HANG } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { http, launch, openPage, shows, takeShot } from "../chromium.mjs";
import { refusals, useTimeline } from "../timeline.mjs";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const sources = { react: "App.jsx", vue: "App.vue", svelte: "App.svelte", plain: "main.js" };
const timeout = 3 * MAY_HANG.timeout; // Vite compiles an example while its page loads

describe("a timeline", () => {
  let browser;
  let service;
  before(async () => {
    browser = await launch();
    service = await startService();
  });
  after(async () => {
    await service?.close();
    await browser?.close();
  });

  const refused = async () => refusals(await (await fetch(process.env.STATUSWIRE_METRICS)).text());

  /** Serves a copy of an example, and opens it. */
  async function open(t, name) {
    const example = join(root, "examples", name);
    const folder = mkdtempSync(join(tmpdir(), "statuswire-example-"));
    t.after(() => rmSync(folder, { recursive: true }));
    cpSync(example, folder, { recursive: true, filter: (path) => !path.includes("node_modules") });
    symlinkSync(join(example, "node_modules"), join(folder, "node_modules"));
    const vite = await import(join(example, "node_modules", "vite", "dist", "node", "index.js")).catch(() => {
      throw new Error(`the packages of examples/${name} are not installed: run \`make test-frameworks\``);
    });
    const proxy = Object.fromEntries(["/ws", "/demo.json"].map((path) => [path, { target: http }]));
    const server = await vite.createServer({
      root: folder,
      cacheDir: join(folder, ".vite"),
      logLevel: "error",
      server: { host: "127.0.0.1", port: await freePort(), proxy, fs: { strict: false } },
    });
    t.after(() => server.close());
    await server.listen();
    const page = await openPage(t, browser, { url: server.resolvedUrls.local[0] });
    await shows(page.getByRole("status").first(), /^connected\s*$/, MAY_HANG.timeout);
    return { page, folder, items: page.locator("li") };
  }

  for (const name of Object.keys(sources)) {
    test(`in ${name} has a filter, progress, who is present, and the connection`, { timeout }, async (t) => {
      const { page } = await open(t, name);
      await useTimeline(page, service.publish, name, { persists: name !== "plain" });
      assert.deepEqual(await refused(), []);
    });
  }

  test("in each example keeps its statuses behind 120 deltas, also after a reload", { timeout: 2 * timeout }, async (t) => {
    const worker = await connectAs("service");
    t.after(() => worker.close());
    for (const name of Object.keys(sources)) {
      const { page, items } = await open(t, name);
      const run = await startRun(worker, "demo", `deltas-${name}`);
      for (const n of [1, 2, 3]) await run.publish("tool", `${name} tool ${n}`);
      for (let i = 0; i < 120; i++) await run.append("answer", "x");
      await run.publish("info", `${name} has streamed`);
      await run.end("completed");
      const all = new RegExp(`${name} tool 1[^]*${name} tool 2[^]*${name} tool 3[^]*${name} has streamed`);
      await shows(items, all);
      await page.reload();
      await shows(items, all);
      await page.close();
    }
  });

  test("in react has a sidebar that follows the user's conversations", { timeout }, async (t) => {
    const { page, items } = await open(t, "react");
    const sidebar = page.getByRole("navigation", { name: "Conversations" });
    await shows(sidebar, /demo/);
    const id = await newConversation("alice");
    await service.publish(id, "engine", "in a new conversation");
    await shows(sidebar, new RegExp(`${id} +in a new conversation`));
    await sidebar.getByRole("button", { name: id }).click();
    await shows(items, /engine: in a new conversation/);
    const worker = await connectAs("service");
    t.after(() => worker.close());
    await (await startRun(worker, id, "r")).ask("q", "Allow the refund?");
    await service.publish(id, "tool", "after the question");
    await shows(items, /after the question/);
    await shows(sidebar, new RegExp(`${id} waiting Allow the refund\\?`));
    await takeShot(page, "sidebar");
    await sidebar.getByRole("button", { name: /^demo/ }).click();
    assert.deepEqual(await refused(), []);
    await statuswire("conversation", "delete", id);
    await sidebar.getByRole("button", { name: id }).waitFor({ state: "detached" });
  });

  test("in react has a panel that says what the client does, for who builds it", { timeout }, async (t) => {
    const { page, folder } = await open(t, "react");
    const file = join(folder, sources.react);
    const source = await readFile(file, "utf8");
    await writeFile(file, source.replace("import { StatuswireProvider", "import { StatuswireDevtools, StatuswireProvider").replace("</StatuswireProvider>", "<StatuswireDevtools /></StatuswireProvider>"));
    const button = page.getByRole("button", { name: "Statuswire: connected" });
    await button.click();
    const panel = page.getByRole("region", { name: "Statuswire devtools" });
    await service.publish("demo", "info", "seen as a frame");
    await shows(panel, /status\.demo\.\* +\d+ delivered[^]*categories +\d+ of \d+ left[^]*seen as a frame/);
    await takeShot(page, "devtools");
    await button.click();
    assert.ok(await panel.isHidden());
    assert.deepEqual(await refused(), []);
  });

  test("in react stays as it is while somebody works on it: six saves, and the server refuses nothing", { timeout }, async (t) => {
    const { page, folder, items } = await open(t, "react");
    const file = join(folder, sources.react);
    const source = await readFile(file, "utf8");
    await page.evaluate(() => (window.isTheSame = true));
    for (let save = 1; save <= 6; save++) {
      await writeFile(file, source.replace("Here: ", `Here (${save}): `));
      await shows(page.locator("p"), new RegExp(`Here \\(${save}\\): .*alice`));
    }
    await service.publish("demo", "info", "after six saves");
    await shows(items, /after six saves/);
    assert.deepEqual([await page.evaluate(() => window.isTheSame), await refused()], [true, []]);
  });
});
