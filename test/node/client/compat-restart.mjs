// Run by test/compat: what the client in STATUSWIRE_CLIENT, which knows no attempts, shows of a run
// that the current back end restarts on the current server.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";
import { createPublisher } from "../../../client/dist/server.js";
import { MAY_HANG, until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

const load = (file) => import(new URL(file, pathToFileURL(process.env.STATUSWIRE_CLIENT)));
const { connect } = await load("mod.js");
const { runsOf } = await load("runs.js");
const released = await load("server.js");

describe("a restart and the released client", () => {
  let server;
  let service;
  before(async () => {
    server = await Server.start();
    service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  });
  after(() => server.close());

  /** A released worker writes the first attempt, and a released page follows it. */
  async function begin(t) {
    const c = await server.newConversation("alice");
    const client = await connect({ servers: server.ws, token: await server.sign("alice", 3_600), WebSocket, timeoutMillis: MAY_HANG.timeout });
    t.after(() => client.close());
    const runs = runsOf(client, c);
    const first = await released.createPublisher(service).startRun(c, { id: "r", timeoutMillis: 600_000 });
    t.after(() => first.release().catch(() => {}));
    first.part("answer").write("The capital of");
    const page = { pieces: [], views: new Set() };
    page.live = runs.follow("r", { onText: (_, text) => page.pieces.push(text), onChange: ({ run }) => page.views.add(run?.parts.answer ?? "") });
    await until(() => page.live.current.state === "live" && page.views.has("The capital of"), "the first text");
    return { ...page, runs, first, restart: (more) => createPublisher(service).startRun(c, { id: "r", attempt: 2, ...more }) };
  }

  test("the view has only the new text, and the old worker cannot write", MAY_HANG, async (t) => {
    const { live, views, pieces, first, restart } = await begin(t);
    const second = await restart();
    second.part("answer").write("It is Paris, on the Seine.");
    await assert.rejects(async () => {
      first.part("answer").write(" France");
      await first.end();
    }, { errCode: 20311 });
    await second.end();
    assert.ifError(await live.closed);
    assert.deepEqual([live.current.run.state, live.current.run.parts], ["completed", { answer: "It is Paris, on the Seine." }]);
    assert.deepEqual([...views].filter(Boolean), ["The capital of", "It is Paris, on the Seine."]);
    // Its onText cannot take text back. If the new text is stored before the page has reloaded the
    // run, the page also skips as many characters as it had.
    assert.match(pieces.join("|"), /^The capital of\|(It is Paris, o)?n the Seine\.$/);
  });

  test("after a resume, onText has the exact text", MAY_HANG, async (t) => {
    const { live, pieces, restart } = await begin(t);
    const second = await restart({ resume: true });
    second.part("answer").write(" France");
    await second.end();
    assert.ifError(await live.closed);
    assert.deepEqual([pieces.join(""), live.current.run.parts.answer], ["The capital of France", "The capital of France"]);
  });

  test("a view that has ended keeps the failure, and a new one has the new text", MAY_HANG, async (t) => {
    const { live, runs, first, restart } = await begin(t);
    await first.end({ error: "killed" });
    await live.closed;
    const second = await restart();
    second.part("answer").write("It is Paris.");
    await second.end();
    const reloaded = runs.follow("r");
    await reloaded.closed;
    assert.deepEqual([live, reloaded].map(({ current: { run } }) => [run.state, run.parts.answer]), [["failed", "The capital of"], ["completed", "It is Paris."]]);
  });
});
