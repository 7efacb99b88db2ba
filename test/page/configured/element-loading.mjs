// Loading the script and a token, with a server that hangs, is down or is starting.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { startSlowLink } from "../../node/client/slow-link.mjs";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { loaderOf, startHost } from "../host.mjs";

let browser, host, team;
before(async () => {
  [browser, host] = await Promise.all([launch(), startHost()]);
  team = await host.team();
  await team.start("r", { title: "Import" });
});
after(() => Promise.all([browser?.close(), host?.close()]));

/** Opens the manual's tag, and its code as a file under a strict policy. Each has loaded when this returns. */
async function openPages(t, tag) {
  const loader = await loaderOf(host.server.http);
  const content = `${tag}<script type="module" src="/app.js"></script>`;
  host.routes.set("/app.js", [200, 'addEventListener("DOMContentLoaded", () => (document.title = "Ready"));', { "Content-Type": "text/javascript" }]);
  host.routes.set("/loader.js", [200, loader, { "Content-Type": "text/javascript" }]);
  host.routes.set("/inline", [200, `<!doctype html><script>${loader}</script>${content}`, { "Content-Type": "text/html" }]);
  const pages = await Promise.all([`${host.origin}/inline`, host.page(content, { script: "/loader.js" })].map((url) => openPage(t, browser, { url })));
  for (const page of pages) assert.deepEqual(await page.evaluate(() => [document.title, document.readyState]), ["Ready", "complete"]);
  return pages;
}

for (const [state, reply] of [
  ["hangs", () => {}],
  ["is starting", (response) => response.writeHead(503).end()],
  ["is down", undefined],
]) {
  test(`a page loads while the server ${state}, and shows the run afterwards`, async (t) => {
    await host.server.kill("SIGTERM");
    let requests = 0;
    const standIn = createServer((_, response) => {
      requests++;
      reply(response);
    });
    if (reply) await once(standIn.listen(host.server.port, "127.0.0.1").unref(), "listening");
    const pages = await openPages(t, team.tag('run="r"'));
    if (reply) await until(() => requests >= pages.length, "requests for the script");
    else await Promise.all(pages.map((page) => page.waitForEvent("requestfailed")));
    standIn.close().closeAllConnections();
    await host.server.launch();
    for (const page of pages) await shows(page.locator("article"), /^Import/);
  });
}

test("with a warm cache, the plain tag works while the server is down and behind a proxy's 502", async (t) => {
  const url = host.page(team.tag('run="r" markdown'));
  await (await team.start("r", { title: "Import" })).append("answer", "**bold**");
  const first = await openPage(t, browser, { url });
  await shows(first.locator("strong"), /bold/);
  await host.server.kill("SIGTERM");
  const pages = [];
  const openAnother = async () => {
    const page = await first.context().newPage();
    await page.goto(url);
    await shows(page.locator(".notice"), /Not connected/);
    pages.push(page);
  };
  const proxy = createServer((_, response) => response.writeHead(502).end());
  try {
    await openAnother();
    await once(proxy.listen(host.server.port, "127.0.0.1"), "listening");
    await openAnother();
    await openAnother();
  } finally {
    proxy.close().closeAllConnections();
    await host.server.launch();
  }
  for (const page of pages) await shows(page.locator("strong"), /bold/);
});

test("a copy that is a minute old still runs, and is then replaced by an upgrade", async (t) => {
  const response = await fetch(`${host.server.http}/statuswire.js`);
  const script = await response.text();
  const headers = { "Content-Type": "text/javascript", "Cache-Control": response.headers.get("Cache-Control"), Age: "61" };
  const release = (version) => host.routes.set("/statuswire.js", [200, `${script};document.title="${version}"`, headers]);
  release("old");
  const url = host.page("", { script: "/statuswire.js" });
  const page = await openPage(t, browser, { url });
  release("new");
  const nextVersion = () => page.goto(url).then(() => page.title());
  assert.equal(await nextVersion(), "old");
  await until(async () => (await nextVersion()) === "new", "the upgrade", 30_000);
});

test("a log's controls arrive after a failed download", async (t) => {
  await (await team.start("logged")).append("log", "one\ntwo\n");
  const failFirstTry = (page) => page.route(/statuswire-log-\w+\.js$/, (route) => route.fulfill({ status: 502 }));
  const page = await openPage(t, browser, { url: host.page(team.tag('run="logged"')), before: failFirstTry });
  await page.getByLabel("Search the log").fill("tw");
  await shows(page.locator("article"), /Not loaded/);
  await page.getByLabel("Search the log").fill("two");
  await shows(page.locator("article"), /1 of 1/);
});

test("on a slow link, the element outlasts a token-url that is cached and then fails", async (t) => {
  const worker = await team.start("late");
  await worker.append("log", "a line of the log\n".repeat(2_000));
  const { ws } = await startSlowLink(t, host.server.port, 16_000);
  let cached;
  host.routes.set("/late", async () => [200, await (cached ??= host.server.sign(team.owner, 10))]);
  const tag = `<statuswire-run server="${ws}" conversation="${team.c}" run="late" token-url="/late"></statuswire-run>`;
  const page = await openPage(t, browser, { url: host.page(tag, { connect: "* ws:" }) });
  const warning = (cause) => page.waitForEvent("console", (message) => cause.test(message.text()));
  await warning(/waiting for a new token/);
  await shows(page.locator(".notice"), /^Not connected\. Trying again…/);
  host.routes.set("/late", [503, ""]);
  await warning(/503/);
  await worker.append("log", "meanwhile");
  host.routes.set("/late", [200, await host.server.sign(team.owner, 600)]);
  await shows(page.locator("article"), /meanwhile/);
});
