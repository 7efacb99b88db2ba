// The npm library and the Python package guard an agent alike: with `controllers`, only their stored answer reaches it.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { MAY_HANG, until } from "../until.mjs";
import { newProject, root } from "./peers.mjs";
import { Server } from "./statuswire.mjs";

const project = await newProject(6, ["@ag-ui/client", "rxjs"]);
const { connect } = await project.load("@statuswire/client");
const { StatuswireAgent } = await project.load("@statuswire/client/ag-ui");
const { streamAgUi } = await project.load("@statuswire/client/ag-ui/server");
const { runsOf } = await project.load("@statuswire/client/runs");
const { createPublisher, isTurnRefusal, streamChat } = await project.load("@statuswire/client/server");

let shared;
before(async () => {
  shared = await Server.start();
  console.error = () => {}; // the AG-UI client logs each refusal
}, MAY_HANG);
after(() => Promise.all([shared.close(), project.remove()]));

const program = `
import json, sys, statuswire
method, conversation, request, events, options = json.load(sys.stdin.buffer)
try:
    with statuswire.Client() as sw, getattr(sw, method)(conversation, request, **options) as turn:
        print("called")
        for event in events:
            turn.write(event)
except (statuswire.TurnRefusedError, statuswire.AgentError):
    pass
`;

/** Each resolves with whether the agent was called. */
const libraries = {
  async python({ url, token }, ...turn) {
    const env = { ...process.env, PYTHONPATH: join(root, "python", "src"), STATUSWIRE_URL: url, STATUSWIRE_TOKEN: token };
    const done = promisify(execFile)(process.env.STATUSWIRE_PYTHON ?? "/usr/bin/python3", ["-c", program], { env });
    done.child.stdin.end(JSON.stringify(turn));
    return (await done).stdout.includes("called");
  },
  async npm(service, method, chatId, request, events, options) {
    let isCalled = false;
    await (method === "chat" ? streamChat : streamAgUi)(createPublisher(service), { ...request, ...options, chatId }, () => ((isCalled = true), ReadableStream.from(events)))
      .then(({ finished }) => finished, (error) => isTurnRefusal(error) || Promise.reject(error));
    return isCalled;
  },
};

const finished = { type: "RUN_FINISHED", threadId: "t", runId: "r" };
const resolved = (ids, payload = { approved: true }) => ids.map((interruptId) => ({ interruptId, status: "resolved", payload }));

/** A thread whose agent waits for Alice, its only controller. `resumes` has what has reached the agent since. */
async function interrupted(t, library, { server = shared, count = 1 } = {}) {
  const threadId = await server.newConversation("alice", "--member", "bob");
  const service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  const ids = Array.from({ length: count }, () => randomUUID());
  const resumes = [];
  const send = async (request, events = [finished], options = {}) => {
    if (!(await library(service, "ag_ui", threadId, request, events, { controllers: ["alice"], ...options }))) throw new Error("refused");
    resumes.push(request.input.resume);
  };
  const post = (input, ...rest) => send({ input: { threadId, runId: randomUUID(), messages: [], ...input } }, ...rest);
  await post({}, [{ ...finished, outcome: { type: "interrupt", interrupts: ids.map((id) => ({ id, reason: "refund" })) } }]);
  resumes.length = 0;
  const tab = async (user) => {
    const client = await connect({ servers: server.ws, WebSocket, token: await server.sign(user, 3_600) });
    const agent = new StatuswireAgent({ client, threadId, send });
    t.after(() => (agent.close(), client.close()));
    await agent.connectAgent();
    return agent;
  };
  const runs = runsOf(await server.connect(t, { token: await server.sign("alice", 3_600) }), threadId);
  const answer = async (value) => runs.answer((await runs.list({ states: ["waiting"] })).runs[0].id, ids[0], value);
  return { ids, resumes, post, tab, runs, answer };
}

for (const [name, library] of Object.entries(libraries)) {
  describe(`an interrupt of the ${name} library`, { concurrency: 3 }, () => {
    test("is the controller's among 29", MAY_HANG, async (t) => {
      const { ids, resumes, post, tab } = await interrupted(t, library, { count: 29 });
      await assert.rejects((await tab("bob")).runAgent({ resume: resolved(ids) }), { kind: "not_theirs" });
      await assert.rejects(post({ resume: resolved(ids) }), /refused/);
      await (await tab("alice")).runAgent({ resume: resolved(ids) });
      await until(() => resumes.length === 1, "the agent");
    });

    test("is asked again after a restore", MAY_HANG, async (t) => {
      const server = await Server.start(t);
      const { ids, resumes, post, tab, runs } = await interrupted(t, library, { server });
      await server.run("backup", join(server.data, "test.backup"));
      await server.run("restore", join(server.data, "test.backup"), "--replace");
      await assert.rejects(post({ resume: resolved(ids) }, [finished], { controllers: ["bob"] }), /refused/);
      const alice = await tab("alice");
      await assert.rejects(alice.runAgent({ resume: resolved(ids) }), { code: "turn_outdated" });
      await until(async () => (await runs.list({ states: ["waiting"] })).runs.length === 1, "the question");
      await assert.rejects((await tab("bob")).runAgent({ resume: resolved(ids) }), { kind: "not_theirs" });
      await alice.runAgent({ resume: resolved(ids) });
      await until(() => resumes.length === 1, "the agent");
    });

    test("can only be cancelled once its runs have expired", MAY_HANG, async (t) => {
      const { ids, post, runs, answer } = await interrupted(t, library, { server: await Server.start(t, 'runs { max_age: "1s" }') });
      const resume = [{ interruptId: ids[0], status: "cancelled" }];
      await answer("no");
      await post({ resume });
      await until(async () => (await runs.list()).runs.length === 0, "the runs to expire", MAY_HANG.timeout);
      await assert.rejects(post({ resume: resolved(ids) }), /refused/);
      await post({ resume });
    });

    test("stays cancelled in any other spelling, and in a retry", MAY_HANG, async (t) => {
      const { ids, post, answer } = await interrupted(t, library);
      const cancelled = { interruptId: ids[0], status: "cancelled" };
      await answer("no");
      for (const input of [{ resume: resolved(ids, "no") }, { resume: [{ ...cancelled, payload: true }] }, { forwardedProps: { command: { resume: true } } }]) await assert.rejects(post(input), /refused/);
      await post({ runId: "job", resume: [cancelled] }, [], { attempt: "next" });
      await assert.rejects(post({ runId: "job", resume: resolved(ids) }, [finished], { attempt: "next" }), /refused/);
      await post({ runId: "job", resume: [cancelled] }, [finished], { attempt: "next" });
    });

    test('takes the controller\'s payload "no"', MAY_HANG, async (t) => {
      const { ids, resumes, tab } = await interrupted(t, library);
      await (await tab("alice")).runAgent({ resume: resolved(ids, "no") });
      await until(() => resumes.length > 0, "the agent");
      assert.deepEqual(resumes, [resolved(ids, "no")]);
    });
  });
}

for (const [asking, acting] of [["npm", "python"], ["python", "npm"]]) {
  test(`${acting} runs only the call that ${asking} asked about`, MAY_HANG, async (t) => {
    const id = await shared.newConversation("alice");
    const service = { url: shared.http, token: await readFile(join(shared.data, "keys", "service.token"), "utf8") };
    const call = (library, messages, events = []) => libraries[library](service, "chat", id, { messages }, events, { controllers: ["alice"] });
    const input = { "\uff01": [1e21, 1e-7, 0, 7, null, true], "😀": "é\n\u007f\u2028\ud83d", 10: {}, 9: [] };
    await call(asking, [], [{ type: "tool-input-available", toolCallId: "t", toolName: "pay", input }, { type: "tool-approval-request", toolCallId: "t", approvalId: "q" }]);
    const runs = runsOf(await shared.connect(t, { token: await shared.sign("alice", 3_600) }), id);
    await runs.answer((await runs.list({ states: ["waiting"] })).runs[0].id, "q", "yes");
    const message = (changes) => ({ id: "m", role: "assistant", parts: [{ type: "tool-pay", toolCallId: "t", state: "approval-responded", input, approval: { id: "q", approved: true }, ...changes }] });
    const forged = message({ input: {} });
    for (const messages of [[forged], [message({ type: "tool-delete" })], [forged, { ...forged, parts: [] }]]) assert.equal(await call(acting, messages), false);
    assert.equal(await call(acting, [message()]), true);
  });
}
