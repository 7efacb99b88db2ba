// docs/how-to/use-javascript.md as it is printed, with BullMQ on Redis and the page in Chromium.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Queue } from "bullmq";
import { runsOf } from "../../client/dist/runs.js";
import { createPublisher } from "../../client/dist/server.js";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../node/until.mjs";
import { launch, openPage, shows, watchWith } from "../page/chromium.mjs";
import { startRedis } from "./redis.mjs";

const root = fileURLToPath(new URL("../../", import.meta.url));
const slow = { timeout: 3 * MAY_HANG.timeout };
const howTo = await readFile(join(root, "docs", "how-to", "use-javascript.md"), "utf8");
const printed = Object.fromEntries([...howTo.matchAll(/<!-- file: (\S+) -->\n```\w*\n([^]*?)```/g)].map(([, name, text]) => [name, text]));
const redis = await startRedis();
const { connection } = redis;

/** The modules that the how-to leaves to the application. */
const application = {
  "queue.mjs": `
    import { Queue } from "bullmq";
    export const queueOptions = { connection: ${JSON.stringify(connection)}, lockDuration: 5000, stalledInterval: 1000 };
    export const answers = new Queue("answers", queueOptions);
    export const refunds = new Queue("refunds", queueOptions);`,
  "model.mjs": `
    export async function* generate() {
      yield* process.env.SAYS.split(/(?= )/);
      if (process.env.HANGS) await new Promise(() => {});
    }`,
  "payments.mjs": `
    export const amountOf = async () => (console.log("checked"), 40);
    export const payOnce = async (id, amount) => console.log("paid", id, amount);`,
  "refunds.mjs": `
    import { Worker } from "bullmq";
    import { queueOptions } from "./queue.mjs";
    import { refund } from "./refund.mjs";
    new Worker("refunds", refund, queueOptions);`,
};

let folder;
let server;
let publisher;

/** Passes webhooks to the how-to's handler. */
const receiver = createServer(async (request, response) => {
  const { POST } = await import(pathToFileURL(join(folder, "webhook.mjs")));
  const { status } = await POST(new Request("http://receiver", { method: "POST", headers: request.headers, body: await textOf(request) }));
  response.writeHead(status).end();
});

function startNode(t, file, env) {
  const child = spawn(process.execPath, [file], { cwd: folder, env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "inherit"] });
  const program = { output: "", exited: once(child, "exit"), kill: () => (child.kill("SIGKILL"), program.exited) };
  child.stdout.on("data", (text) => (program.output += text));
  t.after(program.kill);
  return program;
}

before(async () => {
  folder = await mkdtemp(join(tmpdir(), "statuswire-queue-"));
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  process.env.WEBHOOK_SECRET = `whsec_${randomBytes(32).toString("base64")}`;
  server = await Server.start(undefined, printed["statuswire.conf"].replace("https://app.example.com", `http://127.0.0.1:${receiver.address().port}`));
  await server.run(.../^statuswire (conversation create .*)$/m.exec(howTo)[1].split(" "));
  process.env.TOKEN = (await readFile(join(server.data, "keys", "service.token"), "utf8")).trim();
  publisher = createPublisher({ url: server.http, token: process.env.TOKEN });
  for (const [name, target] of [["@statuswire/client", "client"], ["bullmq", "test/queue/node_modules/bullmq"]]) {
    await mkdir(dirname(join(folder, "node_modules", name)), { recursive: true });
    await symlink(join(root, target), join(folder, "node_modules", name));
  }
  for (const [name, text] of Object.entries({ ...printed, ...application })) await writeFile(join(folder, name), text.replaceAll("http://127.0.0.1:8080", server.http));
}, slow);

after(async () => {
  receiver.close();
  await Promise.all([server?.close(), redis.close()]);
  await rm(folder, { recursive: true });
});

test("a worker that is killed in mid-sentence is retried, and Chromium shows only the second text", slow, async (t) => {
  const browser = await launch();
  const page = await openPage(t, browser, { url: server.http });
  const queue = new Queue("answers", { connection });
  t.after(() => Promise.all([queue.close(), browser.close()]));
  await watchWith(page, await server.sign("alice", 3_600), "agent");
  await page.evaluate(() => {
    window.shown = new Set();
    // The element's shadow root does not exist yet, and an observer of the document does not see into it.
    const record = () => {
      const shadow = document.querySelector("statuswire-run")?.shadowRoot;
      if (!shadow) return;
      observer.observe(shadow, changes);
      window.shown.add([...shadow.querySelectorAll(".text")].map(({ textContent }) => textContent).join(""));
    };
    const [observer, changes] = [new MutationObserver(record), { subtree: true, childList: true, characterData: true }];
    observer.observe(document.body, changes);
  });
  const card = page.getByRole("article", { name: "Run: Answer" });
  const [first, second] = ["The capital of", "It is Paris, on the Seine."];

  const doomed = startNode(t, "worker.mjs", { SAYS: first, HANGS: "1" });
  const job = await queue.add("answer", { conversation: "agent", id: "answer:1", prompt: "What is the capital of France?" });
  await shows(card.locator(".text"), /^The capital of$/);
  await doomed.kill();
  startNode(t, "worker.mjs", { SAYS: second });
  await shows(card.locator(".state"), /^Completed$/);

  assert.deepEqual(await card.locator(".text").allTextContents(), [second]);
  const shown = await page.evaluate(() => [...window.shown]);
  assert.ok(shown.includes(first), "the page was not reloaded");
  assert.deepEqual(shown.filter((text) => !first.startsWith(text) && !second.startsWith(text)), []);
  const { attempt, parts } = await publisher.getRun("agent", "answer:1");
  assert.deepEqual([attempt, parts], [2, { answer: second }]);
  await until(() => job.isCompleted(), "the job to complete");
});

test("a worker asks and exits, and the webhook of the answer resumes the run", slow, async (t) => {
  const asking = startNode(t, "refunds.mjs");
  const { refunds } = await import(pathToFileURL(join(folder, "queue.mjs")));
  t.after(() => refunds.close());
  const job = await refunds.add("refund", { conversation: "agent", run: "refund-1017" });
  await until(() => job.isCompleted(), "the job to free its worker");
  await asking.kill();
  assert.equal((await publisher.getRun("agent", "refund-1017")).state, "waiting");
  const resuming = startNode(t, "refunds.mjs");

  const alice = await server.connect(t, { token: await server.sign("alice", 3_600) });
  await runsOf(alice, "agent").answer("refund-1017", "approval", "yes");
  await until(async () => (await publisher.getRun("agent", "refund-1017")).state === "completed", "the run to complete");
  const { retries, result } = await publisher.getRun("agent", "refund-1017");
  assert.deepEqual([retries, result], [undefined, "Approved by alice."]);
  await until(() => resuming.output !== "", "the payment");
  assert.equal(asking.output + resuming.output, "checked\npaid refund-1017 40\n");
});

test("a job is enqueued with its controllers while Statuswire is stopped", slow, async (t) => {
  const { enqueue } = await import(pathToFileURL(join(folder, "enqueue.mjs")));
  const { answers } = await import(pathToFileURL(join(folder, "queue.mjs")));
  t.after(() => answers.close());
  const warn = t.mock.method(console, "warn", () => {});
  await server.kill();
  const id = await enqueue("agent", "alice", "Hello?");
  assert.equal(warn.mock.calls[0].arguments[0].name, "TimeoutError");
  const [task] = await answers.getWaiting();
  await server.launch();
  startNode(t, "worker.mjs", { SAYS: "Hello." });
  await until(() => task.isCompleted(), "the job to complete");
  const reply = await fetch(`${server.http}/v1/conversations/agent/runs/${id}`, { headers: { Authorization: `Bearer ${process.env.TOKEN}` } });
  const { controllers, parts } = await reply.json();
  assert.deepEqual([controllers, parts], [["alice"], { answer: "Hello." }]);
});
