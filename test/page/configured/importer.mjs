// Two users follow a job of examples/celery. python/tests/check_celery.py starts this with the
// importer's address and a CSV file.
import assert from "node:assert/strict";
import { launch, newContext, shows, takeShot } from "../chromium.mjs";
import { endRequests, request } from "../steps.mjs";

const [url, file] = process.argv.slice(2);
const browser = await launch();
try {
  const context = await newContext(browser);
  const [errors, scripts] = [[], new Set()];
  context.on("weberror", (event) => errors.push(String(event.error())));
  context.on("request", (sent) => sent.resourceType() === "script" && scripts.add(new URL(sent.url()).pathname));
  const [alice, bob] = [await context.newPage(), await context.newPage()];
  const job = (page) => page.locator("article.run");

  await Promise.all([alice.goto(url), bob.goto(new URL("/as/bob", url).href)]);
  await alice.locator("[type=file]").setInputFiles(file);
  await alice.getByRole("button", { name: "Import", exact: true }).click();
  await alice.waitForURL(/\/jobs\//);
  await shows(job(alice), /^Import contacts.csvQueued.*3 Queued.*Part 1.*Part 2.*Part 3/);
  await request("start the worker");
  await shows(job(alice), /Rows: \d+ of \d+|\d Completed/);
  await alice.reload();
  await shows(job(alice), /^Import contacts.csvWaiting.*3 Completed.*Part 2CompletedAttempt 2.*Only bob may answer/);
  await bob.getByRole("button", { name: "yes" }).waitFor();
  await takeShot(bob, "importer");

  await request("kill");
  for (const page of [alice, bob]) await shows(page.locator(".notice:visible"), /Not connected/);
  await request("start");
  await bob.getByRole("button", { name: "yes" }).click();
  for (const page of [alice, bob]) await shows(job(page), /^Import contacts.csvCompleted.*bob answered: yes/);
  await alice.getByRole("link", { name: "All imports" }).click();
  await shows(alice.locator("h1"), /^[1-9]\d* contacts$/);
  assert.deepEqual([errors, [...scripts]], [[], ["/statuswire.js"]]);
} finally {
  endRequests();
  await browser.close();
}
