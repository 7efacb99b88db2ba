// Followers of runs across lost connections, expired statuses and a loss of the server's data.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { runOf } from "../../../client/dist/stores/runs.js";
import { MAY_HANG, sleep } from "../until.mjs";
import { consumer, eventually, viewersOn } from "./viewer-fixture.mjs";

const fc = createRequire(new URL("../../../client/", import.meta.url))("fast-check");

// A client that was away for more than two statuses of a category finds the rest expired.
const begin = viewersOn("retention { max_per_subject: 2 }\n");

function forAnyMix(steps, seed, play) {
  const mixes = fc.array(fc.constantFrom(...steps), { minLength: 10, maxLength: 30 });
  return fc.assert(fc.property(mixes, play), { seed, numRuns: 25 });
}

test("any mix of appends, lost connections and retention gives the exact text once", MAY_HANG, (t) =>
  forAnyMix(["append", "append", "append", "other", "cut", "expire", "ask", "tick", "tick"], 44, async (steps) => {
    const { service, runs, client, tap } = await begin(t);
    const worker = await service.start("r");
    const heard = { a: "", b: "" };
    const written = { a: "", b: "" };
    const live = runs.follow("r", { onText: (part, text) => (heard[part] += text) });
    async function write(part, text, category) {
      written[part] += text;
      await worker.append(part, text, category);
    }
    async function outlastRetention(i) {
      for (const letter of "xyz") await write("a", `${i}${letter} `);
    }
    for (const [i, one] of steps.entries()) {
      if (one === "append") await write("a", `${i} `);
      if (one === "other") await write("b", `${i} `, "tool");
      if (one === "cut") tap.cut();
      if (one === "expire") await tap.whileOffline(() => outlastRetention(i));
      if (one === "ask") await worker.ask(`q${i}`, "?");
      if (one === "tick") await sleep(10);
    }
    await worker.end("completed");
    assert.equal(await live.closed, undefined);
    assert.deepEqual(heard, written);
    assert.deepEqual(live.current.run, await runs.get("r"));
    await client.close();
  }));

test("any mix of restarts, replacements, failures and outages ends with the exact text", MAY_HANG, (t) =>
  forAnyMix(["append", "append", "other", "replace", "clear", "restart", "resume", "fail", "cut", "expire", "tick", "tick"], 55, async (steps) => {
    const { service, runs, client, tap } = await begin(t);
    let worker = await service.start("r", { replace: true });
    const heard = consumer();
    const live = runs.follow("r", heard);
    const stored = new Set(); // every text that the part a has had
    let text = "";
    async function append(piece) {
      text += piece;
      stored.add(text);
      await worker.append("a", piece);
    }
    async function outlastRetention(i) {
      for (const letter of "xyz") await append(`a${i}${letter}`);
    }
    for (const [i, one] of steps.entries()) {
      if (one === "fail") await worker.end("failed");
      if (one === "fail" || one === "tick") await sleep(10);
      if (one === "fail" || one === "restart" || one === "resume") worker = await service.start("r", { attempt: "next", resume: one === "resume" });
      if (one === "fail" || one === "restart" || one === "clear") text = "";
      if (one === "replace") text = `a${i}`;
      if (one === "replace" || one === "clear") await worker.replace("a", text);
      if (one === "append") await append(`a${i}`);
      if (one === "other") await worker.append("b", `b${i}`, "tool");
      if (one === "cut") tap.cut();
      if (one === "expire") await tap.whileOffline(() => outlastRetention(i));
      stored.add(text);
    }
    await worker.end("completed");
    await eventually(() => live.current.run?.state === "completed");
    const run = await runs.get("r");
    assert.deepEqual(live.current.run, run);
    assert.deepEqual([heard.parts.a ?? "", heard.parts.b], [text, run.parts.b]);
    assert.deepEqual(heard.history.filter((one) => one.startsWith("a") && !stored.has(one)), []);
    await client.close();
  }));

test("after a data reset, an open run is reported as missing, and an ended one stays in its store", MAY_HANG, async (t) => {
  const { server, c, service, runs, client, site, mount, requests } = await begin(t);
  await service.start("open");
  await service.startAndEnd("ended", "failed");
  const live = runs.follow("open");
  const view = mount(runOf(site, c, "ended"));
  await eventually(() => live.current.state === "live" && view().state === "ended");
  await server.kill();
  for (const stream of ["STATUS", "RUNS"]) await server.forget(stream);
  await server.launch();
  await service.publish("workflow", "after the reset");

  await eventually(() => live.current.state === "ended");
  assert.equal(live.current.reason?.code, "run_not_found");
  const ofEnded = () => requests.filter(({ run }) => run === "ended");
  await eventually(() => ofEnded().filter(({ parts }) => parts !== false).length >= 2);
  for (let i = 0; i < 10; i++) await client.subscriptions(); // round trips, after which the follower has its replies
  assert.deepEqual([view().run?.state, view().reason], ["failed", undefined]);
  assert.ok(ofEnded().length <= 7, `${ofEnded().length} requests`);
});
