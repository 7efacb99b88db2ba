// `@statuswire/client/testing/node` with access in the token.
import assert from "node:assert/strict";
import { test } from "node:test";
import { WebSocket } from "ws";
import { connect } from "../../../client/dist/mod.js";
import { startServer } from "../../../client/dist/node-testing.js";
import { MAY_HANG } from "../until.mjs";

const configs = {
  "the defaults": "directory { kind: token }",
  "a secret and a path": `directory { kind: token, claim: [app, rooms] }\ntoken { secret: "${"s".repeat(32)}", audience: web }`,
};

for (const [name, config] of Object.entries(configs)) {
  test(`a test plays the users with ${name}`, MAY_HANG, async (t) => {
    const server = await startServer({ config });
    t.after(server.stop);
    const ask = async (job) => (await job.ask("Pay?", { options: ["yes", "no"] })).value;
    const [result] = await Promise.all([
      server.publisher.job("demo", "r1", ask),
      server.answer("demo", "r1", { user: "alice", value: "yes" }),
    ]);
    assert.equal(result, "yes");

    await server.publisher.queueRun(7, { id: "r2", controllers: ["alice"] });
    await assert.rejects(server.cancel(7, "r2", { user: "mallory" }));
    await server.cancel(7, "r2", { user: "alice" });
    assert.equal((await server.waitForEnd(7, "r2")).state, "cancelled");

    const all = await connect({ ...(await server.optionsFor("alice")), WebSocket });
    t.after(all.close);
    const some = await connect({ ...(await server.optionsFor("bob", { conversations: [7] })), WebSocket });
    t.after(some.close);
    for (const id of ["demo", "7", "_x", "-x", "Z"]) await all.conversation(id).join();
    await some.conversation("7").join();
    await assert.rejects(some.conversation("demo").join(), { kind: "not_theirs" });
  });
}
