// A run on the page, from its first word to its end.
import assert from "node:assert/strict";
import { test } from "node:test";
import axe from "axe-core";
import { connectAs, newConversation } from "../node/server.mjs";
import { startRun } from "../node/worker.mjs";
import { entries, http, launch, link, openPage, shows, takeShot, watchAs } from "./chromium.mjs";

const patienceMillis = 120_000;

test("a run streams its text, survives a reload, and is approved and cancelled by keyboard", { timeout: 600_000 }, async (t) => {
  const [browser, service, c] = await Promise.all([launch(), connectAs("service"), newConversation("alice")]);
  const page = await openPage(t, browser, { reducedMotion: "reduce" });
  t.after(() => Promise.all([service.close(), browser.close()]));
  page.setDefaultTimeout(patienceMillis);
  const has = (locator, pattern) => shows(locator, pattern, patienceMillis);
  await has(link(page), /^Live$/);
  await watchAs(page, "alice", c);
  await has(page.locator("#where"), new RegExp(c));

  const hostile = `<img src=x onerror="document.title='owned'">`;
  const worker = await startRun(service, c, "r", { title: "Reply <b>now</b>" });
  const card = page.getByRole("article", { name: "Run: Reply <b>now</b>" });
  const text = card.getByRole("group", { name: "Text of answer" });
  for (const delta of ["Dear", " ", "customer,", "\n"]) await worker.append("answer", delta);
  await worker.publish("progress", "Writing", { metadata: { step: 1, total_steps: 4 } });
  await has(text, /^Dear customer,\n$/);
  await page.reload();
  await has(text, /^Dear customer,\n$/);
  await has(entries(page), /Writing/);
  await worker.append("answer", hostile);
  await has(text, /^Dear customer,\n<img src=x [^<]*$/);
  assert.deepEqual(await card.getByRole("progressbar").evaluate(({ value, max }) => [value, max]), [1, 4]);

  await worker.publish("info", "not a delta", { run: "unknown", append: "answer" });
  await has(entries(page), /not a delta/);
  assert.doesNotMatch((await entries(page).allTextContents()).join(), /Dear|customer|img/);

  const other = await startRun(service, c, "other", { title: "Export", controllers: ["bob"] });
  await other.publish("progress", "Copying rows", { metadata: { step: 2, total_steps: 3 } });
  const otherCard = page.getByRole("article", { name: "Run: Export" });
  await has(otherCard, /Running.*Copying rows/s);
  assert.equal(await otherCard.getByRole("button", { name: "Cancel" }).count(), 0, "only controllers may cancel");

  await worker.ask("send", "Send <i>it</i>?", ["Approve", "Reject"]);
  await worker.ask("note", "Anything to add?");
  await card.getByRole("textbox", { name: "Your answer" }).waitFor();
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [["dark", 360], ["light", 1280]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    const { violations } = await page.evaluate(() => window.axe.run());
    assert.deepEqual(violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`)), [], colorScheme);
    await takeShot(page, `runs-${colorScheme}`);
    const tooWide = await page.locator("main *").evaluateAll((all) => all.filter((one) => one.getBoundingClientRect().right > innerWidth).map((one) => one.className));
    assert.deepEqual(tooWide, [], `at ${width} px`);
  }
  assert.equal(await page.locator("main :is(img, b, i)").count(), 0);

  const press = async (...keys) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  await card.getByRole("button", { name: "Approve", disabled: false }).waitFor();
  await text.focus();
  await press("Tab", "Enter");
  await has(card, /alice answered: Approve/);
  assert.equal(await card.locator(":focus").textContent(), "Reply <b>now</b>", "the focus stays in the card");
  await press("Tab", "Tab", "Tab", "Tab", "N", "o", "Enter");
  await has(card, /alice answered: No/);
  await press("Tab", "Enter");
  await has(card, /Cancelling…/);
  const { cancelled_by: user, questions } = await worker.get();
  assert.deepEqual([user, questions.send.answer.value, questions.note.answer.value], ["alice", "Approve", "No"]);
  await worker.end("cancelled");
  await other.end("failed", { error: "the disk is full" });
  await has(card, /Cancelled by alice/);
  await has(otherCard, /Failed.*the disk is full/s);
  assert.deepEqual(await card.getByRole("button").allTextContents(), ["Reply <b>now</b>"]);
  await takeShot(page, "runs-ended");

  await otherCard.getByRole("link", { name: "Open" }).click();
  await page.waitForURL(/&run=other$/);
  await has(page.locator("#runs article"), /^ExportFailed[^\n]*the disk is full$/);
  await page.goto(`${http}/?conversation=${c}&run=r`); // the page adds the demo's user
  await has(page.locator("#runs article"), /^Reply[^]*Dear customer(?![^]*Export)/);
  await page.getByRole("link", { name: "All runs" }).click();
  await has(page.locator("#runs article"), /^Export[^]*Reply/);
});

test("statuses stay in the timeline behind many deltas, also after a reload", { timeout: 600_000 }, async (t) => {
  const [browser, service, c] = await Promise.all([launch(), connectAs("service"), newConversation("alice")]);
  const page = await openPage(t, browser);
  t.after(() => Promise.all([service.close(), browser.close()]));
  await shows(link(page), /^Live$/, patienceMillis);
  await watchAs(page, "alice", c);
  const worker = await startRun(service, c, "r");
  await shows(entries(page), /Run started/, patienceMillis);
  for (const text of ["first tool", "second tool", "third tool"]) await worker.publish("tool", text);
  for (let i = 1; i <= 250; i++) await worker.publish("tool", `delta${i} `, { append: "answer" });
  const showsAll = async (shown, pattern) => {
    await shows(shown.getByRole("group", { name: "Text of answer" }), /delta250/, patienceMillis);
    await shows(entries(shown), pattern, patienceMillis);
    assert.doesNotMatch((await entries(shown).allTextContents()).join(), /delta/);
  };
  await showsAll(page, /third tool[^]*second tool[^]*first tool/);
  await page.reload();
  await showsAll(page, /third tool[^]*second tool[^]*first tool/);
  await showsAll(await openPage(t, browser, { url: page.url() }), /third tool/); // a new tab begins with the last of each category
});
