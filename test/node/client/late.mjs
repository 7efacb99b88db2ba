// Jobs, answers and webhooks that come after a run's timeout, its age limit or its deletion.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { describe, test } from "node:test";
import { needsDirectory } from "../directory.mjs";
import { MAY_HANG } from "../until.mjs";
import { asked, eventually, project, refunded, Room } from "./room.mjs";
import { Server } from "./statuswire.mjs";

const { createPublisher } = await project.load("@statuswire/client/server");

const shortAge = 'runs { max_age: "3s" }';
const messages = [{ id: "m", role: "user", parts: [{ type: "text", text: "hello" }] }];

/** The run's state, or the code of the error. */
const stateOf = (room, id) => room.publisher.getRun(room.id, id).then(({ state }) => state, ({ code }) => code);
const reaches = (room, id, state) => eventually(async () => (await stateOf(room, id)) === state, `${id} to be ${state}`);

async function timeOut(room, options) {
  await (await room.publisher.startRun(room.id, { ...options, timeout: "100ms" })).release();
  await reaches(room, options.id, "timed_out");
}

/** Returns when the runs that have ended by now are past the age limit. */
async function passAgeLimit(room) {
  const id = randomUUID();
  await (await room.publisher.startRun(room.id, { id })).end();
  await reaches(room, id, "run_not_found");
}

/** A room on a server that sends one type of webhook. `accepts` gets its data, and false fails the delivery. */
async function roomWithWebhook(t, type, accepts) {
  const receiver = createServer(async (request, response) => response.writeHead((await accepts((await json(request)).data)) ? 204 : 500).end());
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  t.after(() => receiver.close());
  const webhook = { url: `http://127.0.0.1:${receiver.address().port}`, secret: `whsec_${randomBytes(32).toString("base64")}`, events: [type] };
  return Room.create(t, { on: await Server.start(t, `${shortAge}\nwebhooks: [${JSON.stringify(webhook)}]`) });
}

describe("late", { concurrency: true }, () => {
  test("viewers see the work of a job that timed out in the queue", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    await timeOut(room, { id: "job" });
    const live = (await room.plain()).runs.follow("job");
    const tail = spawn(process.env.STATUSWIRE_BIN, ["tail", room.id, "--data", room.server.data], { stdio: ["ignore", "pipe", "inherit"] });
    t.after(() => tail.kill());
    let printed = "";
    tail.stdout.on("data", (text) => (printed += text));
    await eventually(() => live.current.run?.state === "timed_out" && printed.includes("Run timed out"));

    const run = await room.publisher.startRun(room.id, { id: "job", attempt: 1, timeout: "5m" });
    t.after(() => run.release());
    assert.deepEqual([run.alreadyEnded, run.attempt], [undefined, 1]);
    run.part("answer").write("Imported.");
    await eventually(() => live.current.run.state === "running" && live.current.run.parts.answer === "Imported.");
    await run.end();
    await eventually(() => live.current.run.state === "completed" && /Run restarted.*Imported\..*Run completed/s.test(printed));
  });

  test("a chat shows a turn that timed out in the queue", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.shared();
    await timeOut(room, { id: "turn", exclusive: "chat", metadata: { format: "ai-sdk" } });
    await tab.shows([], "error");
    await (await room.send({ chatId: room.id, runId: "turn", messages }, { run: { attempt: 1 } })).finished;
    assert.equal(await stateOf(room, "turn"), "completed");
    await room.converges([tab], ["hello", "hello."]);
  });

  for (const attempt of [undefined, 1]) {
    test(`only a higher attempt repeats the turn of a dead worker with attempt ${attempt}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      await timeOut(room, { id: "turn", attempt, exclusive: "chat", metadata: { format: "ai-sdk", worker: "dead" } });
      const send = async (run) => (await room.send({ chatId: room.id, runId: "turn", messages }, { run })).finished;
      await send({});
      await assert.rejects(send({ attempt: 1 }), { code: "run_ended" });
      assert.deepEqual([room.prompts.length, await room.states()], [0, ["timed_out"]]);
      await send({ attempt: 26_000_000 });
      await send({ attempt: 26_000_000 });
      assert.equal(room.prompts.length, 1);
      await room.converges([], ["hello", "hello."]);
    });
  }

  test("an approval keeps its chat beyond the age limit", MAY_HANG, async (t) => {
    const room = await Room.create(t, { on: await Server.start(t, shortAge) });
    room.run = { controllers: [room.user("alice")] };
    await (await room.plain()).chat.sendMessage({ text: "refund" });
    await passAgeLimit(room);
    assert.deepEqual(await room.states(), ["completed", "waiting"]);
    const tab = await room.shared();
    await tab.shows(asked);
    await tab.decide(true);
    await tab.shows(refunded);
    assert.equal(room.refunds, 1);
  });

  test("an answered run is kept until its webhook is delivered", MAY_HANG, async (t) => {
    let receive = () => false;
    const room = await roomWithWebhook(t, "run.answered", (data) => receive(data));
    const [alice, bob] = [await room.plain("alice"), await room.plain("bob")];
    const first = await room.publisher.startRun(room.id, { id: "job", attempt: 1, controllers: [room.user("alice")] });
    await first.askWithoutWaiting("Refund?", { id: "q" });
    await first.release();
    // A waiting run cannot time out, so the short timeout counts from the answer.
    await (await room.publisher.startRun(room.id, { id: "job", attempt: 2, resume: true, timeout: "100ms" })).release();
    await alice.runs.answer("job", "q", "yes");
    await reaches(room, "job", "timed_out");
    await passAgeLimit(room);
    assert.equal(await stateOf(room, "job"), "timed_out");

    const resume = (id) => room.publisher.startRun(room.id, { id, attempt: "next", resume: true, ifExists: true, timeout: "5m" });
    let run;
    receive = async (data) => (run ??= await resume(data.run));
    await eventually(() => run !== undefined);
    t.after(() => run.release());
    assert.deepEqual([run.resumed, (await run.ask("Refund?", { id: "q" })).value], [true, "yes"]);
    await assert.rejects(bob.runs.cancel("job"), { errCode: 20102 });
    assert.equal(await run.end(), "completed");
    await reaches(room, "job", "run_not_found");
    await assert.rejects(resume("job"), { code: "run_not_found" });
  });

  test("deleting a conversation delivers run.ended", MAY_HANG, async (t) => {
    const ended = [];
    const room = await roomWithWebhook(t, "run.ended", (data) => ended.push(data));
    await (await room.publisher.startRun(room.id, { id: "job" })).release();
    await room.server.run("conversation", "delete", room.id);
    await eventually(() => ended.length > 0);
    assert.deepEqual([ended[0].conversation, ended[0].run, ended[0].state], [room.id, "job", "failed"]);
  });

  test("an answer by mail counts only for the question in the mail", needsDirectory("a key can act only for the members that a directory lists", MAY_HANG), async (t) => {
    const room = await Room.create(t);
    const token = await room.server.run("key", "create", "mail", "--role", "service", "--bearer", "--act-for-users");
    const mail = createPublisher({ url: room.server.http, token });
    const run = await room.publisher.startRun(room.id);
    const question = await run.askWithoutWaiting("Refund?");
    await run.release();
    const answer = (askedAt) => mail.answerRun(room.id, run.id, { question: question.id, value: "yes", user: room.user("alice"), askedAt });
    await assert.rejects(answer(new Date(0)), { code: "question_closed" });
    for (const malformed of [null, "", "yesterday", new Date(NaN), 7]) await assert.rejects(answer(malformed), { kind: "bad_request" });
    for (const askedAt of [question.askedAt, question.askedAt.toISOString()]) await answer(askedAt);
    assert.equal(await stateOf(room, run.id), "running");
  });
});
