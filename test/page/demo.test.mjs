// What the demo invites its visitor to do, on a phone.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";
import { connectAs, statuswire } from "../node/server.mjs";
import { startRun } from "../node/worker.mjs";
import { entries, http, launch, link, openPage, shows, takeShot } from "./chromium.mjs";

const viewport = { width: 390, height: 844 };
let browser;
before(async () => (browser = await launch()));
after(() => browser?.close());

/** The elements whose content sticks out, or makes them scroll sideways. The switches have a negative margin of 7 px. */
const overflowing = (page) => page.locator("body, body *").evaluateAll((all) => all
  .filter((one) => one.clientWidth > 0 && one.scrollWidth > one.clientWidth + 8 && getComputedStyle(one).textOverflow !== "ellipsis" && !one.matches("input"))
  .map((one) => `${one.tagName}#${one.id}.${one.className}`));

test("the demo links to a reload, a second tab and the console", async (t) => {
  const page = await openPage(t, browser, { viewport });
  const follow = async (name, opened) => (await Promise.all([opened, page.getByRole("link", { name }).click()]))[0];
  await follow("Reload the page", page.waitForEvent("load"));
  const second = await follow("Open a second tab", page.context().waitForEvent("page"));
  await shows(second.locator("#runs article"), /Late order \d+/);
  assert.equal(second.url(), page.url());
  await second.close();
  assert.deepEqual(await overflowing(page), []);

  const token = (await readFile(await page.locator("#intro-token-file").textContent(), "utf8")).trim();
  assert.ok(!(await (await fetch(`${http}/demo.json`)).text()).includes(token));
  const operator = await follow("Open the console", page.context().waitForEvent("page"));
  await operator.getByLabel("Token", { exact: true }).fill(token);
  await operator.keyboard.press("Enter");
  await operator.getByText("Sign out").first().waitFor({ state: "attached" });
});

test("the demo's Approve and the README's status are on the first screen", async (t) => {
  const service = await connectAs("service");
  t.after(() => service.close());
  const page = await openPage(t, browser, { viewport: { width: 1366, height: 720 } });
  const approve = page.getByRole("button", { name: "Approve" });
  await approve.waitFor();
  await service.request("status.demo.engine", JSON.stringify({ text: "hello from the shell" }), { timeout: 60_000 });
  const bottomOf = (locator) => locator.evaluate((one) => one.getBoundingClientRect().bottom + scrollY);
  assert.ok((await bottomOf(entries(page).filter({ hasText: "hello from the shell" }))) <= 720);
  await takeShot(page, "demo");
  assert.ok((await bottomOf(approve)) <= 720);
  await page.setViewportSize(viewport);
  await page.reload();
  await approve.waitFor();
  await takeShot(page, "demo-phone");
  assert.ok((await bottomOf(approve)) <= viewport.height);
});

test("the demo's job has steps, a retry and a download", async (t) => {
  const page = await openPage(t, browser, { viewport: { width: 1366, height: 1300 } });
  const job = page.locator("#intro-job .run");
  await shows(job, /Export the ordersCompletedAttempt 2.*3 Completed.*Attempt 1 failed.*503/);
  await takeShot(page, "demo-job");
  const [file] = await Promise.all([page.waitForEvent("download"), job.getByText("Download orders.csv").click()]);
  assert.match(await readFile(await file.path(), "utf8"), /^order,euros\n(\d+,\d+\n){1200}$/);
});

test("Watch live stands out only when it would change something", async (t) => {
  const page = await openPage(t, browser);
  const isStrong = () => page.locator("#watch").evaluate((button) => button.matches(".primary"));
  await shows(link(page), /^Live$/);
  assert.equal(await isStrong(), false);
  for (const [conversation, want] of [["other", true], ["demo", false]]) {
    await page.fill("#conversation", conversation);
    assert.equal(await isStrong(), want);
  }
  await page.click("#disconnect");
  await shows(link(page), /^Disconnected$/);
  assert.equal(await isStrong(), true);
});

test("long names and words do not overflow", async (t) => {
  const long = `${Date.now()}`.padEnd(128, "W");
  await statuswire("conversation", "create", long, "--owner", "alice");
  const service = await connectAs("service");
  t.after(() => service.close());
  const worker = await startRun(service, long, "r", { title: long });
  for (const part of ["answer", long]) await worker.append(part, long);
  await worker.publish("progress", long, { metadata: { step: 1e14, total_steps: 2e14, [long]: long } });
  await worker.ask("q", long, [long, "no"]);
  const page = await openPage(t, browser, { viewport, url: `${http}/?conversation=${long}` });
  await page.getByRole("button", { name: "no", exact: true }).waitFor();
  await entries(page).last().scrollIntoViewIfNeeded();
  assert.deepEqual(await overflowing(page), []);
  await page.locator("details").evaluateAll((all) => all.forEach((one) => (one.open = true)));
  assert.deepEqual(await overflowing(page), []);
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), viewport.width);
  assert.equal(await page.locator("#intro").isVisible(), false);
});
