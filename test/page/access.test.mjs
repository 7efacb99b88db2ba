// Whether everybody can use the page: by keyboard, by ear, in both colour
// schemes, on a wide screen and on a narrow one.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import axe from "axe-core";
import { newConversation, startService, statuswire } from "../node/server.mjs";
import { entries, launch, link, openPage, shows, takeShot, watchAs } from "./chromium.mjs";

let browser;
before(async () => (browser = await launch()));
after(() => browser?.close());

/** Presses Tab until what matches the selector has the focus: what else a browser stops at is its own. */
async function tabTo(page, selector) {
  for (let i = 0; i < 40; i++) {
    await page.keyboard.press("Tab");
    if (await page.evaluate((wanted) => document.activeElement?.matches(wanted), selector)) return;
  }
  throw new Error(`Tab never reaches ${selector}`);
}

test("a user and a conversation are chosen by keyboard alone", async (t) => {
  const page = await openPage(t, browser);
  await shows(link(page), /^Live$/);
  await page.keyboard.press("Tab");
  assert.equal(await page.evaluate(() => document.activeElement?.textContent), "Skip to the timeline");
  await tabTo(page, "#user");
  await page.keyboard.press("m");
  await tabTo(page, "#conversation");
  await page.keyboard.press("Enter");
  await shows(page.locator("#conversation-notice"), /not found, or you do not have access/);
});

test("categories and the timeline are worked by keyboard alone", async (t) => {
  const page = await openPage(t, browser);
  await page.getByRole("switch", { name: "engine" }).waitFor();
  await tabTo(page, "#disconnect");
  await tabTo(page, "[role=switch]");
  await page.keyboard.press("Space");
  await shows(page.locator("#board article").first(), /off/);
  await tabTo(page, "#pause");
  await page.keyboard.press("Space");
  await page.getByRole("button", { name: "Resume" }).waitFor();
});

test("what has the focus is to be seen", async (t) => {
  const page = await openPage(t, browser);
  await shows(link(page), /^Live$/);
  for (const id of ["user", "conversation", "watch", "disconnect", "pause", "timeline"]) {
    await tabTo(page, `#${id}`);
    const outline = await page.evaluate(() => {
      const { outlineStyle, outlineWidth } = getComputedStyle(document.activeElement);
      return outlineStyle === "none" ? 0 : parseFloat(outlineWidth);
    });
    assert.ok(outline >= 2, `#${id} has an outline of ${outline} px`);
  }
});

test("landmarks, headings and names are there for a screen reader", async (t) => {
  const page = await openPage(t, browser);
  await shows(link(page), /^Live$/);
  await entries(page).first().waitFor();
  for (const role of ["banner", "main", "complementary"]) {
    assert.equal(await page.getByRole(role).count(), 1, role);
  }
  assert.equal(await page.getByRole("heading", { level: 1 }).count(), 1);
  assert.equal(await page.getByRole("log", { name: "Timeline" }).getAttribute("aria-live"), "polite");
});

test("axe finds nothing, with every notice shown, in both colour schemes, wide and narrow", async (t) => {
  let away = false;
  const sockets = [];
  const page = await openPage(t, browser, {
    reducedMotion: "reduce",
    before: (opened) => opened.routeWebSocket(/\/ws$/, (socket) => {
      if (away) return void socket.close({ code: 1001 });
      sockets.push(socket);
      socket.connectToServer();
    }),
  });
  const c = await newConversation("somebody", "--member", "alice");
  const service = await startService();
  t.after(() => service.close());
  await watchAs(page, "alice", c);
  await shows(page.locator("#categories"), /info/);
  const longAgo = new Date(Date.now() - 60_000).toISOString();
  for (const category of ["error", "progress"]) {
    await service.publish(c, category, `some ${category}`, { timestamp: longAgo, priority: "high", metadata: { step: 1, total_steps: 3, model: "small" } });
  }
  await shows(page.locator("#board"), /No recent errors/);
  await page.getByRole("switch", { name: "engine" }).uncheck();
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByText("Publish a status").click();
  await statuswire("conversation", "remove", c, "--member", "alice");
  await page.locator("#conversation-notice").waitFor();
  away = true;
  for (const socket of sockets) await socket.close({ code: 1001 });
  await page.locator("#link-notice").waitFor();
  await watchAs(page, "alice", "no spaces");
  await shows(page.locator("#form-error"), /conversation id has/);

  await page.evaluate(axe.source);
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({ colorScheme });
    for (const viewport of [{ width: 1280, height: 900 }, { width: 360, height: 740 }]) {
      await page.setViewportSize(viewport);
      const { violations } = await page.evaluate(() => window.axe.run());
      const found = violations.flatMap(({ id, help, nodes }) => nodes.map(({ html }) => `${id}: ${help}: ${html}`));
      assert.deepEqual(found, [], `${colorScheme}, ${viewport.width} px`);
    }
  }
});

for (const [name, viewport] of [["wide", { width: 1280, height: 900 }], ["phone", { width: 360, height: 740 }]]) {
  for (const colorScheme of ["light", "dark"]) {
    test(`the page fits a ${name} screen (${colorScheme})`, async (t) => {
      const page = await openPage(t, browser, { viewport, colorScheme });
      await entries(page).nth(5).waitFor({ state: "attached" });
      const widths = await page.evaluate(() => [document.documentElement.scrollWidth, innerWidth]);
      assert.equal(widths[0], widths[1], "it scrolls sideways");
      await takeShot(page, `${name}-${colorScheme}`);
    });
  }
}

test("who wants no motion gets none", async (t) => {
  const page = await openPage(t, browser, { reducedMotion: "reduce" });
  await entries(page).first().waitFor();
  const moving = await page.evaluate(() => document.getAnimations().filter((one) => one.playState === "running").length);
  assert.equal(moving, 0);
});
