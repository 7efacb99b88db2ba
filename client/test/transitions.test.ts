// The server's table of transitions against the server in memory. runstest.go, next to the table, describes its format.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { RequestError } from "../src/errors.ts";
import { fieldsOf, type Metadata } from "../src/status.ts";
import { createTestServer } from "../src/testing.ts";
import type { RunRequest } from "../src/testing/rules.ts";
import { MemoryRuns } from "../src/testing/runs.ts";
import { Stream } from "../src/testing/stream.ts";

type Step = Omit<RunRequest, "op" | "run"> & { readonly op: RunRequest["op"] | "time_out"; readonly want: Metadata };

const table = JSON.parse(readFileSync(new URL("../../../internal/testutil/runstest/transitions.json", import.meta.url), "utf8")) as Record<string, Step[]>;

const stored = (runs: MemoryRuns): Metadata => fieldsOf(runs.reply("c", "alice", { op: "get", run: "r" }));

/** Returns the err_code of a refusal. */
function send(runs: MemoryRuns, { op, user, want: _want, ...fields }: Step): unknown {
  if (user !== undefined) return fieldsOf(fieldsOf(runs.reply("c", user, { ...fields, op, run: "r" })).error).err_code;
  try {
    runs.execute("c", op === "time_out" ? { op: "end", run: "r", state: "timed_out", attempt: Number(stored(runs).attempt) } : { ...fields, op, run: "r" });
    return undefined;
  } catch (error) {
    if (error instanceof RequestError) return error.errCode;
    throw error;
  }
}

for (const [name, steps] of Object.entries(table)) {
  test(name, () => {
    const events: unknown[] = [];
    const runs = new MemoryRuns({ stream: new Stream(), publish: (_conversation, _category, _text, { metadata }) => events.push(metadata?.run_event), updateFeeds() {} });
    for (const [index, step] of steps.entries()) {
      const error = send(runs, step);
      const run = stored(runs);
      const questions = Object.fromEntries(Object.entries(fieldsOf(run.questions)).map(([id, question]) => [id, fieldsOf(question).state]));
      const got: Metadata = { ...run, questions, error, event: events.splice(0).join(" ") };
      for (const [field, value] of Object.entries({ error: null, event: "", ...step.want })) assert.deepEqual(got[field] ?? null, value, `step ${index + 1}: ${field} in ${JSON.stringify(got)}`);
    }
  });
}

test("startRun of the test server follows the rules for workers", () => {
  const server = createTestServer();
  server.createConversation("c", ["alice"]);
  assert.throws(() => server.startRun("c", "r", { ifExists: true }), { code: "run_not_found" });
  server.startRun("c", "r").end("timed_out");
  server.startRun("c", "r", { attempt: 1 }).append("answer", "reopened");
  server.startRun("c", "r", { attempt: 1 }).end("timed_out");
  assert.throws(() => server.startRun("c", "r", { attempt: 1 }), { code: "run_ended" });
  assert.deepEqual(["r", "new"].map((id) => server.startRun("c", id, { attempt: "next", resume: true }).resumed), [true, false]);
});
