// This program was written against 59c6670. It uses what that release added, both on the values that
// the library returns and through the names of their types.
import assert from "node:assert/strict";
import { type Client, createClient, type LatestState } from "@statuswire/client";
import { type AskOptions, createPublisher, type EndState, type PartWriter, type Publisher, type RunOptions, streamChat, type WorkerRun } from "@statuswire/client/server";
import { createTestServer } from "@statuswire/client/testing";

const options: RunOptions = { id: 7, controllers: ["alice", 8], attempt: "next", resume: true, replace: true };
const question: AskOptions = { id: 1, options: ["yes", "no"] };
const plan = (run: Pick<WorkerRun, "replace">, text: string): void => run.replace("plan", text);

async function ask(run: WorkerRun): Promise<void> {
  const progress: [number, EndState | undefined] = [run.attempt, run.alreadyEnded];
  assert.deepEqual(progress, [1, undefined]);
  const writer: PartWriter = run.part(0);
  await run.ready();
  for (const text of ["Checked.", null, undefined]) writer.write(text);
  plan(run, "draft");
  assert.equal((await run.askWithoutWaiting("Refund?", question)).state, "open");
  await run.release();
}

async function approve(publisher: Publisher): Promise<void> {
  const page: Awaited<ReturnType<Publisher["listRuns"]>> = await publisher.listRuns("c1", { states: ["waiting"] });
  await Promise.all(page.runs.map(({ id }) => publisher.answerRun("c1", id, { question: 1, value: "yes", user: "alice" })));
}

export const service = createPublisher({ url: process.env.STATUSWIRE_URL!, token: process.env.STATUSWIRE_TOKEN! });
const wrapper: Publisher = {
  ...service,
  startRun: async (conversation, given) => ({ ...(await service.startRun(conversation, given)), alreadyEnded: undefined }),
  listRuns: (conversation, filter) => service.listRuns(conversation, { ...filter, limit: 1 }),
};
await ask(await wrapper.startRun("c1", options));
await approve(wrapper);

export let second = await service.startRun("c1", { id: 7, attempt: 2, resume: true });
second = { ...second } as WorkerRun;
await second.ready();
assert.equal((await second.ask("Refund?", question)).value, "yes");
plan(second, "final");
assert.equal(await second.end(), "completed");
assert.deepEqual({ ...(await service.getRun("c1", 7)).parts }, { 0: "Checked.", plan: "final" });
// @ts-expect-error an id is a string or a number
await assert.rejects(service.startRun("c1", { id: true }));

const chat = await streamChat(service, { chatId: "c1", after: null, controllers: [8] }, async function* (run) {
  await run.ready();
  yield { type: "finish" };
});
await chat.finished;
assert.equal((await service.getRun("c1", chat.id)).state, "completed");

const server = createTestServer();
server.createConversation("c1", ["alice"]);
server.setTitle("c1", "Refund");
const client: Client = createClient(server.optionsFor("alice"));
const inbox: LatestState<{ step: number }> = await client.latest<{ step: number }>(["tool"]);
assert.deepEqual([...inbox.summaries].map(([id, { title }]) => [id, title]), [["c1", "Refund"]]);
assert.equal((await client.latest({ onChange: ({ summaries }) => summaries.forEach(({ runs }) => assert.deepEqual(runs, [])) })).summaries.get("c1")?.title, "Refund");
await client.close();
console.log("ok");
