// The server's table of transitions against the server in memory. runstest.go, next to the table, describes its format.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { RequestError } from "../src/errors.ts";
import { fieldsOf, type Metadata } from "../src/status.ts";
import { createTestServer } from "../src/testing.ts";
import type { RunRequest } from "../src/testing/record.ts";
import { MemoryRuns } from "../src/testing/runs.ts";
import { Stream } from "../src/testing/stream.ts";

/** `run` and `parent` are suffixes of the case's id. */
type Row = Omit<RunRequest, "op" | "run"> & {
  readonly op: RunRequest["op"] | "time_out" | "get";
  readonly run?: string;
  readonly want: Metadata;
};

const table = JSON.parse(
  readFileSync(new URL("../../../internal/testutil/runstest/transitions.json", import.meta.url), "utf8"),
) as Record<string, Row[]>;

const stored = (runs: MemoryRuns, run: string): Metadata => fieldsOf(runs.reply("c", "alice", { op: "get", run }));

/** Returns the err_code of a refusal. */
function send(runs: MemoryRuns, run: string, { op, user, parent, want: _want, ...fields }: Row): unknown {
  if (op === "get") return fieldsOf(stored(runs, run).error).err_code;
  if (user !== undefined) return fieldsOf(fieldsOf(runs.reply("c", user, { ...fields, op, run })).error).err_code;
  try {
    if (op === "time_out") runs.end("c", run, "timed_out");
    else runs.execute("c", { ...fields, op, run, parent: parent === undefined ? undefined : `r${parent}` });
    return undefined;
  } catch (error) {
    if (error instanceof RequestError) return error.errCode;
    throw error;
  }
}

for (const [name, rows] of Object.entries(table)) {
  if (name.endsWith("(real server only)")) continue; // the server in memory gains no new rule
  test(name, () => {
    const events: Metadata[] = [];
    const runs = new MemoryRuns({
      stream: new Stream(),
      publish: (_conversation, _category, _text, { metadata }, ofRun) => events.push({ ...metadata, ...ofRun }),
      updateFeeds() {},
    });
    for (const [index, row] of rows.entries()) {
      const id = `r${row.run ?? ""}`;
      const before = row.op === "get" ? 0 : events.length;
      const error = send(runs, id, row);
      const run = stored(runs, id);
      const questions = Object.fromEntries(
        Object.entries(fieldsOf(run.questions)).map(([key, question]) => [key, fieldsOf(question).state]),
      );
      const children =
        run.children && Object.fromEntries(Object.entries(run.children).filter(([, count]) => count !== 0));
      const event = events
        .slice(before)
        .flatMap((one) => (one.run === id ? one.run_event : []))
        .join(" ");
      const got: Metadata = { ...run, questions, children, run_error: run.error, error, event };
      const want = { error: null, ...(row.op !== "get" && { event: "" }), ...row.want };
      for (const [field, value] of Object.entries(want)) {
        assert.deepEqual(got[field] ?? null, value, `row ${index + 1}: ${field} in ${JSON.stringify(got)}`);
      }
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
  assert.deepEqual(
    ["r", "new"].map((id) => server.startRun("c", id, { attempt: "next", resume: true }).resumed),
    [true, false],
  );
});

test("startRun of the test server can act as the job call", () => {
  const server = createTestServer();
  server.createConversation("c", ["alice"]);
  const first = server.startRun("c", "r", { job: true });
  assert.throws(() => server.startRun("c", "r", { job: true }), { code: "run_held" });
  first.release({ error: "boom", retryIn: "60s" });
  const second = server.startRun("c", "r", { job: true });
  second.end("timed_out");
  second.end("completed");
  assert.equal(second.attempt, 2);
});
