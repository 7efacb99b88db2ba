// The element says why a model's answer has stopped early.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createPublisher } from "../../../client/dist/server.js";
import { launch, openPage, shows } from "../chromium.mjs";
import { checkLooks } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host, publisher;
before(async () => {
  [browser, host] = await Promise.all([launch(), startHost()]);
  const token = await host.server.run("key", "create", "app", "--role", "service", "--bearer");
  publisher = createPublisher({ url: host.server.http, token });
});
after(() => Promise.all([browser?.close(), host?.close()]));

const answer = (content, finish_reason) => [{ choices: [{ delta: { content }, finish_reason }] }];

test("each cause has its own words, below the text", async (t) => {
  t.mock.method(console, "warn", () => {});
  const { c, tag } = await host.team();
  const notes = {
    length: "The answer stopped early at the length limit.",
    refusal: "The model declined to answer.",
    content_filter: "A content filter stopped the answer.",
    max_messages: "The agent reached a stop condition, such as a step limit.",
    new_reason: "The answer stopped early.",
    stop: "",
  };
  const reasons = Object.keys(notes);
  for (const reason of reasons) await publisher.job(c, reason, async (job) => void (await job.stream(answer("It is safe to", reason))));
  const page = await openPage(t, browser, { url: host.page(reasons.map((reason) => tag(`run="${reason}" markdown`)).join("")) });
  for (const reason of reasons) {
    const run = page.locator(`[run=${reason}]`);
    await shows(run.locator(".state"), /Completed/);
    await shows(run.locator(".text"), /^It is safe to\s*$/);
    assert.equal(await run.locator(".stopped-early").textContent(), notes[reason]);
    assert.equal(await run.locator(".stopped-early").isVisible(), reason !== "stop");
    assert.equal(await run.locator(".part-name:visible").count(), 0);
  }
  await checkLooks(page, "stopped-early");
});

test("the note takes the page's label, names one of several parts, and goes when the part is replaced", async (t) => {
  t.mock.method(console, "warn", () => {});
  const { c, tag } = await host.team();
  const page = await openPage(t, browser, { url: host.page(tag(`run="r" labels='{"stoppedAtLength":"Zu lang."}'`)) });
  const note = page.locator(".stopped-early");
  await publisher.job(c, "r", async (job) => {
    job.log("Writing");
    await job.stream(answer("a", "length"));
    await shows(note, /^answer: Zu lang\.$/);
    job.replace("answer", "whole");
  });
  await shows(page.locator(".state"), /Completed/);
  assert.equal(await note.isVisible(), false);
});
