// The manual's script tag, with a server that hangs, is down or is starting.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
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
