// The browser's part of docs/how-to/background-jobs.md. python/tests/check_jobs_guide.py starts this
// with the application's address.
import assert from "node:assert/strict";
import { launch, newContext, shows, takeShot } from "../chromium.mjs";
import { endRequests, request } from "../steps.mjs";

const [url] = process.argv.slice(2);
const job = (page) => page.locator("article.run");
const button = (page, name) => page.getByRole("button", { name, exact: true });
const errors = [];
const browser = await launch();

async function logIn(user) {
  const context = await newContext(browser);
  context.on("weberror", (event) => errors.push(String(event.error())));
  const page = await context.newPage();
  await page.goto(`${url}/login/${user}`);
  return page;
}

async function startImport() {
  const page = await logIn("alice");
  await button(page, "Start an import").click();
  await page.waitForURL(/\/jobs\/./);
  return page;
}

try {
  let alice = await startImport();
  await shows(job(alice), /^ImportQueued/);
  await request("start_worker");
  await shows(job(alice), /Attempt 2.*Read row 6/s);
  await alice.reload();
  await shows(job(alice), /Attempt 2.*Read row 6/s);
  await shows(job(alice), /^ImportCompleted.*Read row 20/s);

  alice = await startImport();
  await shows(job(alice), /Attempt 2.*Read row 1/s);
  await button(alice, "Cancel").click();
  await shows(job(alice), /^ImportCancelled/);

  await request("add_commit");
  alice = await startImport();
  await shows(job(alice), /Read row 20/);
  await button(alice, "Cancel").waitFor({ state: "hidden" });
  await shows(job(alice), /^ImportCompleted.*Committed import-/s);

  await request("add_steps");
  alice = await startImport();
  await shows(job(alice), /^ImportRunning.*CustomersCompleted.*OrdersRunning/s);
  await shows(job(alice), /^ImportCompleted.*2 Completed/s);

  await request("add_approval");
  for (const [answer, end] of [["yes", /^ImportCompleted/], ["no", /^ImportFailed.*The import was not approved\./s]]) {
    alice = await startImport();
    await shows(job(alice), /^ImportWaiting.*Import 40 rows\?.*Only bob may answer/s);
    const bob = await logIn("bob");
    await bob.getByText("Waiting", { exact: true }).click();
    await takeShot(bob, "jobs-guide");
    await button(bob, answer).click();
    await shows(job(alice), end);
  }
  assert.deepEqual(errors, []);
} finally {
  endRequests();
  await browser.close();
}
