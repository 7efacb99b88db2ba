// The BullMQ worker of the job scenario. ../e2e/job_scenario_director_linux_test.go describes it.
import { once } from "node:events";
import { DelayedError, FlowProducer, Queue, Worker } from "bullmq";
import { bullmq } from "../../client/dist/bullmq.js";
import { createPublisher } from "../../client/dist/server.js";

const { DIRECTOR, QUEUE_URL, STATUSWIRE_URL, STATUSWIRE_TOKEN, SUCCESSORS } = process.env;
const connection = { url: QUEUE_URL };
// The retries outlast the scenario's outages, also on a slow machine.
const publisher = createPublisher({ url: STATUSWIRE_URL, token: STATUSWIRE_TOKEN, retryMillis: 90_000 });

async function deliver(task, token) {
  async function reach(point, job) {
    const action = await (await fetch(`${DIRECTOR}/${task.name}/${point}/${job?.attempt ?? 0}`)).text();
    if (action === "ask") await job.askAndRelease("Go?", { id: "go" });
    if (action === "crash") throw new TypeError("boom");
    if (action === "postpone") {
      await task.moveToDelayed(Date.now() + 1000, token);
      throw new DelayedError();
    }
    if (action === "stop") {
      if (!job.signal.aborted) await once(job.signal, "abort");
      throw job.signal.reason;
    }
    return action;
  }

  async function writeAround(point, job, before, after) {
    job.part("answer").write(before);
    await reach(point, job);
    job.part("answer").write(after);
  }

  async function work(job) {
    job.part("answer").write("a");
    await reach("approval", job);
    await reach("begin", job);
    await job.step("s", (step) => writeAround("step", step, "x", "y"));
    await job.commit(() => reach("commit", job));
    await writeAround("committed", job, "b", "c");
    return "ok";
  }

  if (task.data.isSuccessor) {
    const { state } = await publisher.getRun("c1", task.name);
    await reach(state === "completed" ? "successor" : "wrong-successor");
    return;
  }
  let outcome;
  const timeout = await reach("delivered");
  try {
    await publisher.job("c1", task.name, work, { timeout, queue: bullmq(task, token), onOutcome: (given) => (outcome = given) });
  } catch (error) {
    console.error(task.name, String(error));
    await reach(outcome === "cancelled" ? "returned" : "raised");
    throw error;
  }
  await reach("returned");
}

const [command, ...ids] = process.argv.slice(2);
if (command === "enqueue") {
  const jobs = ids.map((name) => ({ name, queueName: "jobs", data: {}, opts: { attempts: 25, backoff: 1000 } }));
  const flows = jobs.map((job) => ({ ...job, data: { isSuccessor: true }, children: [job] }));
  const queue = SUCCESSORS ? new FlowProducer({ connection }) : new Queue("jobs", { connection });
  await queue.addBulk(SUCCESSORS ? flows : jobs);
  await queue.close();
} else {
  const worker = new Worker("jobs", deliver, { connection, concurrency: 16, lockDuration: 3_600_000, stalledInterval: 500 });
  worker.on("error", (error) => console.error(String(error)));
}
