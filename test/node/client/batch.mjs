// Concurrent runs of one publisher share their requests.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { createPublisher } from "../../../client/dist/server.js";
import { MAY_HANG } from "../until.mjs";
import { Server } from "./statuswire.mjs";

/** Keeps a worker from noticing changes to its run. */
const neverReplies = ({ signal }) => new Promise((_, reject) => signal.addEventListener("abort", reject));

/** Writes to all runs in one turn of the event loop. */
const writeAll = (runs, text) => runs.map((run) => {
  run.part("answer").write(text + run.id);
  return run.part("answer").flush();
});

async function assertStored(runs, ...texts) {
  for (const run of runs) assert.ok((await run.get()).parts.answer === texts.map((text) => text + run.id).join(""), `the text of run ${run.id}`);
}

describe("batches of deltas", () => {
  let server;
  let service;
  before(async () => {
    server = await Server.start();
    service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  });
  after(() => server.close());

  /** `sizes` gets the number of deltas in each request. */
  async function start(t, count, sendBatch = fetch) {
    const conversations = [await server.newConversation("alice"), await server.newConversation("bob")];
    const [runs, sizes] = [[], []];
    const publisher = createPublisher({
      ...service,
      fetch(url, init) {
        if (url.includes("wait=")) return neverReplies(init);
        if (url.endsWith("/statuses")) sizes.push(JSON.parse(init.body).length ?? 1);
        return (url.endsWith("/v1/statuses") ? sendBatch : fetch)(url, init);
      },
    });
    t.after(() => Promise.allSettled(runs.map((run) => run.release())));
    for (let id = 0; id < count; id++) runs.push(await publisher.startRun(conversations[id % 2], { id, attempt: 1 }));
    return { runs, sizes };
  }

  test("200 runs need two requests for a delta each", MAY_HANG, async (t) => {
    const { runs, sizes } = await start(t, 200);
    for (const text of ["a", "b"]) await Promise.all(writeAll(runs, text));
    assert.deepEqual(sizes, [1, 199, 1, 199]);
    await assertStored(runs, "a", "b");
  });

  test("long deltas are divided among batches", MAY_HANG, async (t) => {
    const { runs, sizes } = await start(t, 21);
    const text = "語".repeat(19_000);
    await Promise.all(writeAll(runs, text));
    assert.deepEqual(sizes, [1, 8, 8, 4]);
    await assertStored(runs, text);
  });

  test("a lost reply duplicates no text", MAY_HANG, async (t) => {
    let batches = 0;
    const { runs } = await start(t, 4, async (url, init) => {
      const response = await fetch(url, init);
      if (batches++ === 0) throw new Error("connection reset");
      return response;
    });
    await Promise.all(writeAll(runs, "a"));
    assert.ok(batches > 0);
    await assertStored(runs, "a");
  });

  test("a rejected delta fails only its own run", MAY_HANG, async (t) => {
    const { runs, sizes } = await start(t, 4);
    await (await createPublisher(service).startRun(runs[2].conversation, { id: 2, attempt: 2 })).release();
    const results = await Promise.allSettled(writeAll(runs, "a"));
    assert.deepEqual(results.map(({ status, reason }) => reason?.code ?? status), ["fulfilled", "fulfilled", "stale_attempt", "fulfilled"]);
    assert.deepEqual(sizes, [1, 3]);
  });

  test("a delta that needs a lookup gets a request of its own", MAY_HANG, async (t) => {
    const { runs, sizes } = await start(t, 4, async (url, init) => {
      assert.equal(init.headers.Prefer, "wait=0");
      const { results } = await (await fetch(url, { ...init, body: JSON.stringify(JSON.parse(init.body).slice(1)) })).json();
      return Response.json({ results: [{ error: { code: 503, err_code: 20030 }, alone: true }, ...results] });
    });
    await Promise.all(writeAll(runs, "a"));
    assert.deepEqual(sizes, [1, 3, 1]);
    await assertStored(runs, "a");
  });

  test("without the route, deltas are sent one by one", MAY_HANG, async (t) => {
    const { runs, sizes } = await start(t, 3, async () => new Response("<html>", { status: 404 }));
    for (const text of ["a", "b"]) await Promise.all(writeAll(runs, text));
    assert.deepEqual(sizes, [1, 2, 1, 1, 1, 1, 1]);
    await assertStored(runs, "a", "b");
  });
});
