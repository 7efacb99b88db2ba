// The application of the embedding guide, which serves Statuswire at /status.
import assert from "node:assert/strict";
import { test } from "node:test";
import { entries, http, launch, link, openPage, shows, watchWith } from "../chromium.mjs";

test("the element and the page work on the application's origin", async (t) => {
  const browser = await launch();
  const sockets = [];
  const page = await openPage(t, browser, { before: (opened) => opened.on("websocket", (socket) => sockets.push(socket.url())) });
  const builtIn = await openPage(t, browser, { url: `${http}/status` });
  t.after(() => browser.close());

  for (const [button, state] of [["Confirm", /Completed|Done/], ["Cancel", /Cancelled/]]) {
    await page.getByRole("button", { name: "Start a report" }).click();
    const card = page.locator("article.run", { has: page.getByRole("button", { name: "Confirm" }) });
    await shows(card, /Sales rose by 4%/);
    await card.getByRole("button", { name: button, exact: true }).click();
    await page.locator("article.run .state", { hasText: state }).waitFor();
  }
  assert.deepEqual([...new Set(sockets)], [`${http.replace("http", "ws")}/status/ws`]);

  await watchWith(builtIn, await page.evaluate(async () => (await fetch("/token")).text()), "c1");
  await shows(link(builtIn), /^Live$/);
  await shows(entries(builtIn), /Run cancelled/);
});
