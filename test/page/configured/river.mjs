// The application in examples/river, in Chromium.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { http, launch, openPage, shows, takeShot } from "../chromium.mjs";

let browser;
before(async () => (browser = await launch()));
after(() => browser?.close());

const button = (page, name) => page.getByRole("button", { name, exact: true });
const downloadLink = (page) => page.getByRole("link", { name: "Download the report" });
const showsState = (page, state) => shows(page.locator("[part~=state]").first(), state);

/** Starts an export as Alice, and returns her page when it waits for the approval. */
async function startExport(t, { crash = false } = {}) {
  const page = await openPage(t, browser);
  await page.getByLabel("Crash once").setChecked(crash);
  await button(page, "Export").click();
  await page.waitForURL(/exports\/\w+$/);
  await page.getByText("Publish the report?", { exact: true }).waitFor();
  return page;
}

/** Waits for the steps first, because a button ignores a click while they push it down. */
async function answer(page, value) {
  await page.getByText("Write the file", { exact: true }).waitFor();
  await button(page, value).click();
}

async function assertUnpublished(page) {
  assert.equal(await downloadLink(page).count(), 0);
  assert.equal((await fetch(`${page.url()}/report.csv`)).status, 404);
}

test("after a panic, the retry does the work, and Bob's approval publishes the report", async (t) => {
  const alice = await startExport(t, { crash: true });
  await assertUnpublished(alice);
  assert.equal(await button(alice, "yes").count(), 0);

  const bob = await openPage(t, browser, { url: `${http}/as/bob/exports` });
  await bob.locator("[part~=link]").click();
  await bob.waitForURL(/exports\/\w+$/);
  await answer(bob, "yes");
  await showsState(alice, /Completed/);
  await downloadLink(alice).waitFor();
  await alice.getByText("Attempt 2", { exact: true }).nth(1).waitFor(); // the job and its step count the panic, and not the approval
  await takeShot(alice, "river");

  await alice.reload();
  const [download] = await Promise.all([alice.waitForEvent("download"), downloadLink(alice).click()]);
  assert.match(await text(await download.createReadStream()), /^month,cents\n1,606000\n(\d+,\d+\n){11}$/);
});

test("a rejected report is not published", async (t) => {
  const page = await startExport(t);
  await page.getByRole("link", { name: "Switch to bob" }).click();
  await page.waitForURL(/bob/);
  await answer(page, "no");
  await shows(page.locator("[part~=outcome]"), /rejected/);
  await assertUnpublished(page);
});

test("a cancelled report is not published", async (t) => {
  const page = await startExport(t);
  await page.locator("[part~=cancel]:visible").click();
  await showsState(page, /Cancelled/);
  await assertUnpublished(page);
});

test("an unsigned webhook and an unknown user are rejected", async () => {
  assert.equal((await fetch(`${http}/webhook`, { method: "POST", body: "{}" })).status, 401);
  assert.equal((await fetch(`${http}/as/carol/token`)).status, 401);
});
