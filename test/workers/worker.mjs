// Drives the npm package for TestWorkerScenarios. ../e2e/worker_drivers_test.go describes the commands.

import { once } from "node:events";
import { createInterface } from "node:readline";
import { PassThrough } from "node:stream";
import { createPublisher } from "../../client/dist/server.js";

/** Longer than the test waits, so that no scenario passes because the library gave up. */
const retryMillis = 600_000;

const operations = {
  start: (run) => String(run.attempt),
  resumed: (run) => String(run.resumed),
  async write(run, text) {
    await run.ready();
    run.part("answer").write(text);
  },
  flush: (run) => run.part("answer").flush(),
  publish: async (run, text) => void (await run.publish({ category: "progress", text })),
  ask: async (run, text) => (await run.ask(text, { options: ["yes", "no"] })).value,
  async wait({ signal }) {
    if (!signal.aborted) await once(signal, "abort");
    throw signal.reason;
  },
  fail: () => Promise.reject(new Error("job_failed")),
  cleanup: (run) => operations.wait(run).catch(operations.fail),
  commit: (run) => run.pointOfNoReturn(),
};

const reply = (worker, fields) => console.log(JSON.stringify({ worker, ...fields }));

async function work({ worker, url, token, run: id, attempt, resume, if_exists: ifExists, timeout, buffer }, commands) {
  const run = await createPublisher({ url, token, retryMillis }).startRun("c1", { id, attempt, resume, ifExists, timeout, bufferLength: buffer });
  if (run.alreadyEnded) throw new Error("done");
  try {
    for await (const { op, text } of commands) {
      if (op === "end") break;
      if (op === "cleanup") reply(worker, {});
      if (op === "release") return await run.release();
      reply(worker, { value: await operations[op](run, text) });
    }
  } catch (error) {
    await run.end({ error }).catch(() => {}); // the first error is the one to report
    throw error;
  }
  await run.end();
}

const queues = new Map();
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  const { worker, op } = command;
  if (op === "start") {
    queues.set(worker, new PassThrough({ objectMode: true }));
    work(command, queues.get(worker)).then(
      () => reply(worker, {}),
      (error) => reply(worker, { error: error.code ?? (error.name === "AbortError" ? "cancelled" : error.message) }),
    );
  }
  queues.get(worker).write(command);
}
process.exit();
