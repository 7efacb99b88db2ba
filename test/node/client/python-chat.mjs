// The Python package's chats: it stores what the npm library stores, and the real AG-UI client reads it.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { MAY_HANG, until } from "../until.mjs";
import { newProject, root } from "./peers.mjs";
import { Server } from "./statuswire.mjs";

const project = await newProject(6, ["@ag-ui/client", "rxjs"]);
const { connect } = await project.load("@statuswire/client");
const { StatuswireAgent } = await project.load("@statuswire/client/ag-ui");
const { streamAgUi } = await project.load("@statuswire/client/ag-ui/server");
const { createPublisher, streamChat, withAnswer, withRequest } = await project.load("@statuswire/client/server");

let server;
let token;
let publisher;
before(async () => {
  server = await Server.start();
  token = await readFile(join(server.data, "keys", "service.token"), "utf8");
  publisher = createPublisher({ url: server.http, token });
}, MAY_HANG);
after(() => Promise.all([server.close(), project.remove()]));

const program = `
import json, sys, statuswire
method, conversation, request, events = json.load(sys.stdin.buffer)
with statuswire.Client() as sw, getattr(sw, method)(conversation, request) as turn:
    for event in events:
        turn.write(event)
`;

async function inPython(...turn) {
  const env = { ...process.env, PYTHONPATH: join(root, "python", "src"), STATUSWIRE_URL: server.http, STATUSWIRE_TOKEN: token };
  const done = promisify(execFile)(process.env.STATUSWIRE_PYTHON ?? "/usr/bin/python3", ["-c", program], { env });
  done.child.stdin.end(JSON.stringify(turn));
  await done;
}

async function inNode(method, chatId, request, events) {
  const stream = method === "chat" ? streamChat : streamAgUi;
  await (await stream(publisher, { ...request, chatId }, () => ReadableStream.from(events))).finished;
}

/** A conversation's runs, without random ids, times and the order of fields. In a preview, only Python counts U+001E as white space. */
async function stored(conversation) {
  const runs = await Promise.all((await publisher.listRuns(conversation)).runs.map(({ id }) => publisher.getRun(conversation, id)));
  const recordsOf = (text) => text.split("\u001e").map((piece, n) => (n === 0 ? piece : [JSON.parse(piece.split("\n", 1)[0]), piece.slice(piece.indexOf("\n"))]));
  return JSON.parse(JSON.stringify(runs.map(({ state, title, exclusive, metadata, result, error, parts, questions }) => ({
    state, title, exclusive, metadata, result, error,
    parts: Object.fromEntries(Object.entries(parts).map(([name, text]) => [name, name === "preview" ? text.replace("\u001e ", "") : recordsOf(text)])),
    questions: Object.values(questions).map((one) => [one.id, one.text, one.options, one.metadata, one.state]),
  }))).replaceAll(/[0-9a-f]{32}/g, "random"));
}

const versions = (make) => Array.from({ length: 30 }, (_, n) => make(`${n} ${"x".repeat(9_000)}`));
const awkward = ["Hello, ", "", "a \u001e\n", "\ud83d", "\ude00", " wörld\r\n"];
const chatRequest = () => ({ runId: "r", after: null, messages: [{ id: "u", role: "user", parts: [{ type: "text", text: " Refund\n😀".repeat(40) }] }] });
const prompt = { id: "s", role: "system", content: "SECRET" };
const finished = { type: "RUN_FINISHED", threadId: "t", runId: "r" };
const agUiEvents = [
  { type: "RUN_STARTED", threadId: "t", runId: "r", input: { messages: [prompt] } },
  { type: "RAW", event: "SECRET" },
  { type: "MESSAGES_SNAPSHOT", messages: [prompt, { id: "u", role: "user", content: "Refund" }] },
  ...["START", "TEXT_MESSAGE_START", "TEXT_MESSAGE_CONTENT", "TEXT_MESSAGE_END", "END"].map((name) => ({ type: `THINKING_${name}`, delta: name.endsWith("CONTENT") ? "hm" : null })),
  { type: "TEXT_MESSAGE_CHUNK", messageId: "d", role: "developer", delta: "SECRET" },
  { type: "TEXT_MESSAGE_CHUNK", delta: "SECRET" },
  { type: "TEXT_MESSAGE_START", messageId: "a", role: "assistant", name: null },
  ...awkward.filter(Boolean).map((delta, timestamp) => ({ type: "TEXT_MESSAGE_CONTENT", messageId: "a", delta, timestamp, rawEvent: "SECRET" })),
  { type: "TEXT_MESSAGE_END", messageId: "a" },
  ...versions((text) => ({ type: "STATE_SNAPSHOT", snapshot: { text } })),
  { type: "STATE_SNAPSHOT", snapshot: { own_name: 1, all: [{ type: "system", content: "SECRET" }, { id: ["SystemMessage"], kwargs: { content: "SECRET" } }] } },
  { type: "STATE_DELTA", delta: [{ op: "replace", path: "/all/0/content", value: "SECRET" }, { op: "replace", path: "/own_name", value: null }] },
  { type: "TOOL_CALL_CHUNK", toolCallId: "c1", toolCallName: "refund", parentMessageId: "a", delta: "{}" },
  { ...finished, outcome: { type: "interrupt", interrupts: [{ id: "i1", reason: "tool_call", message: "Refund?", toolCallId: "c1" }] } },
];

const screenshot = "Z".repeat(1_150_000);
const withScreenshot = { messages: [{ id: "u", role: "user", content: [{ type: "image", source: { type: "data", value: screenshot } }] }], state: { images: [`data:image/png;base64,${screenshot}`] } };
const schemas = [{ type: "boolean" }, { enum: ["yes", "later"] }, { anyOf: [{ const: 1 }] }, { properties: { approved: { type: "boolean" } } }, { properties: { approved: { type: "boolean" } }, required: ["amount"] }];

const turns = {
  attachments: ["ag_ui", (threadId) => ({ input: { threadId, runId: "r", ...withScreenshot } }), [
    { type: "STATE_SNAPSHOT", snapshot: withScreenshot.state },
    { type: "STATE_DELTA", delta: [{ op: "add", path: "/last", value: screenshot }] },
    { type: "MESSAGES_SNAPSHOT", messages: withScreenshot.messages },
    finished,
  ]],
  schemas: ["ag_ui", (threadId) => ({ input: { threadId, runId: "r", messages: [] } }), [
    { ...finished, outcome: { type: "interrupt", interrupts: schemas.map((responseSchema, n) => ({ id: `i${n}`, reason: "confirm", responseSchema })) } },
  ]],
  text: ["chat", chatRequest, [{ type: "start", messageId: "m" }, ...awkward.map((delta) => ({ type: "reasoning-delta", id: "0", delta })), { type: "text-delta", id: "1", delta: "long ".repeat(99) }]],
  error: ["chat", chatRequest, [{ type: "error", errorText: "No model." }]],
  snapshots: ["chat", chatRequest, [
    ...versions((output) => ({ type: "tool-output-available", toolCallId: "t", output, preliminary: true })),
    ...versions((data) => ({ type: "data-draft", id: "d", data })),
    { type: "tool-output-available", toolCallId: "t", output: null },
    ...versions((data) => ({ type: "data-draft", id: "e", data })),
    { type: "finish" },
  ]],
  transient: ["chat", chatRequest, [
    ...awkward.map((delta) => ({ type: "text-delta", id: "0", delta })),
    ...versions((data) => ({ type: "data-draft", data, transient: true })),
    ...["😀", "😁", "😁😁", "", { a: [1] }, { a: [1, 2] }, null].map((data) => ({ type: "data-draft", id: "d", data, transient: true })),
    ...[..."abcdefgh"].map((letter) => ({ type: "data-image", data: letter.repeat(300_000), transient: true })),
    { type: "finish" },
  ]],
  metadata: ["chat", chatRequest, [
    ...versions((draft) => ({ type: "message-metadata", messageMetadata: { code: { draft, [draft.slice(0, 2)]: null } } })),
    ...[{ code: null }, { code: { a: 1 } }, { code: { b: [1] } }, { code: { b: [2] } }].map((messageMetadata) => ({ type: "message-metadata", messageMetadata })),
    { type: "start", messageMetadata: { code: 1 } },
    { type: "finish" },
  ]],
  drafts: ["ag_ui", (threadId) => ({ input: { threadId, runId: "r", messages: [] } }), [
    ...versions((value) => [
      { type: "CUSTOM", name: "draft", value },
      { type: "CUSTOM", timestamp: 1, name: "wrapped", value: { value } },
      { type: "STATE_DELTA", delta: [{ op: "replace", path: "/draft", value: value.repeat(3) }] },
      { type: "ACTIVITY_DELTA", messageId: "a", activityType: "draft", patch: [{ op: "replace", path: "/draft", value: value.padEnd(27_000) }] },
    ]).flat(),
    finished,
  ]],
  approvals: ["chat", chatRequest, [
    ...["a", "b", "c"].flatMap((id) => [{ type: "tool-input-available", toolCallId: id, toolName: "pay", input: {} }, { type: "tool-approval-request", toolCallId: id, approvalId: `q${id}` }]),
    { type: "tool-approval-response", approvalId: "qb", approved: true },
  ]],
  events: ["ag_ui", (threadId) => ({ input: { threadId, runId: "r", messages: [prompt, { id: "u", role: "user", content: "Hi" }], state: { prompt }, context: ["SECRET"] } }), agUiEvents],
};

for (const [name, [method, requestOf, events]] of Object.entries(turns)) {
  test(`both libraries store the same ${name}`, MAY_HANG, async () => {
    const [python, node] = await Promise.all([inPython, inNode].map(async (write) => {
      const conversation = `${name}-${write.name}`;
      await server.conversations.create(conversation, "alice");
      await write(method, conversation, requestOf(conversation), events);
      return stored(conversation);
    }));
    assert.ok(python.at(-1).parts.chat.length > 1);
    assert.deepEqual(python, node);
    assert.doesNotMatch(JSON.stringify(python), /SECRET/);
  });
}

test("the AG-UI client reads a Python agent and resumes its interrupt", MAY_HANG, async (t) => {
  await server.conversations.create("thread", "alice");
  const client = await connect({ servers: server.ws, WebSocket, token: await server.sign("alice", 3_600) });
  const result = [{ type: "TOOL_CALL_RESULT", messageId: "t", toolCallId: "c1", content: "paid" }, finished];
  const agent = new StatuswireAgent({ client, threadId: "thread", send: (request) => inPython("ag_ui", "thread", request, request.input.resume ? result : agUiEvents) });
  t.after(() => (agent.close(), client.close()));
  agent.addMessage({ id: "u", role: "user", content: "Refund" });
  await agent.runAgent();
  assert.deepEqual([agent.pendingInterrupts.map(({ id }) => id), agent.state.own_name], [["i1"], null]);
  await agent.runAgent({ resume: [{ interruptId: "i1", status: "resolved", payload: { approved: true } }] });
  assert.deepEqual(agent.messages.map(({ content }) => content), ["Refund", "hm", awkward.join(""), "paid"]);
});

for (const write of [inPython, inNode]) {
  test(`${write.name}: a draft of 6 kB that is sent after each token does not use up the run`, MAY_HANG, async (t) => {
    const threadId = `long-draft-${write.name}`;
    const drafts = Array.from({ length: 1_500 }, (_, n) => "abc ".repeat(n + 1));
    await server.conversations.create(threadId, "alice");
    const client = await connect({ servers: server.ws, WebSocket, token: await server.sign("alice", 3_600) });
    const events = [...drafts.map((value) => ({ type: "CUSTOM", name: "draft", value })), finished];
    const agent = new StatuswireAgent({ client, threadId, send: (request) => write("ag_ui", threadId, request, events) });
    t.after(() => (agent.close(), client.close()));
    const seen = [];
    await agent.runAgent({}, { onCustomEvent: ({ event }) => void seen.push(event.value) });
    assert.deepEqual(seen, drafts);

    const chatId = `${threadId}-metadata`;
    await server.conversations.create(chatId, "alice");
    await write("chat", chatId, chatRequest(), drafts.map((draft) => ({ type: "message-metadata", messageMetadata: { draft } })));
    const { state, parts } = await publisher.getRun(chatId, "r");
    assert.deepEqual([state, parts.chat.endsWith(`"${drafts.at(-1)}"}}\n`)], ["completed", true]);
  });
}

test("both libraries add a turn to saved messages in the same way", MAY_HANG, async () => {
  const part = (state, more) => ({ type: "tool-refund", toolCallId: "t", input: {}, state, ...more });
  const special = {
    "a?": [part("approval-requested", { approval: { id: "q" } })],
    "a!": [part("approval-responded", { approval: { id: "q", approved: true } })],
    "a+": [{ type: "text", text: "a" }, { type: "text", text: "+" }],
  };
  const roles = { u: "user", a: "assistant", s: "system" };
  // A message's name has its role and its id, and may end with a sign for its content.
  const list = (names) => (names.match(/\S+/g) ?? []).map((name) => ({ id: name.replace(/\W$/, ""), role: roles[name[0]], parts: special[name] ?? [{ type: "text", text: name }] }));
  const names = (messages) => messages.map(({ parts }) => parts.map((one) => one.text ?? one.state).join("")).join(" ");
  const hash = [..."u2"].reduce((sum, character) => Math.imul(sum ^ character.charCodeAt(0), 0x01000193), 0x811c9dc5) >>> 0;
  const editId = `chat-ed17ed00${hash.toString(16).padStart(8, "0")}ed17${"0".repeat(12)}`;
  const cases = [
    ["request", "u1 a1 u2 a2", "u1 a1 u3", "u1 a1 u2 a2 u3"],
    ["request", "u1 a1", "u2", "u1 a1 u2"],
    ["request", "u1 a1", "u1* a1* s u2", "u1 a1 u2"],
    ["request", "u1 a1", "u1 a1 s", "u1 a1"],
    ["request", "u1", "u1 a1 u2", "u1 a1 u2"],
    ["request", "", "u1 a1 u2", "u1 a1 u2", { after: null }],
    ["request", "", "u1 a1 u2", "u2"],
    ["request", "u1 a?", "u1 a! u2", "u1 output-error u2"],
    ["answer", "u1", "u1 a1", "u1 a1", { finishReason: "length" }],
    ["request", "u1 a1 u2 a2 u3 a3", "u2*", "u1 a1 u2*"],
    ["request", "u1 a1 u2 a2", "u1 a1 u3", "u1 a1 u3", { runId: editId }],
    ["request", "u1 a?", "u1 a!", "u1 approval-responded"],
    ["request", "u1 a?", "u2", "u1 output-denied u2"],
    ["request", "u1 a!", "u2", "u1 output-error u2"],
    ["answer", "u1", "u1 a1", "u1 a1"],
    ["answer", "u1 u2 a2", "u1 a1", "u1 a1 u2 a2"],
    ["answer", "u1 a! u2", "u1 a+", "u1 a+ u2"],
    ["answer", "u1 a+", "u1 a?", "u1 a+"],
    ["answer", "u2", "u1 a1", "u2"],
  ];
  const calls = cases.map(([kind, saved, given, , more]) => [kind, list(saved), { runId: "r", messages: list(given), ...more }]);
  const results = calls.map(([kind, saved, given]) => (kind === "request" ? withRequest : withAnswer)(saved, given));
  assert.deepEqual(results.map(names), cases.map(([, , , wanted]) => wanted));
  const script = `
import json, sys
from statuswire import with_answer, with_request
def add(kind, saved, given):
    if kind == "request":
        return with_request(saved, given)
    return with_answer(saved, given["messages"], incomplete=given.get("finishReason"))
print(json.dumps([add(*call) for call in json.loads(sys.argv[1])]))`;
  const env = { ...process.env, PYTHONPATH: join(root, "python", "src") };
  const { stdout } = await promisify(execFile)(process.env.STATUSWIRE_PYTHON ?? "/usr/bin/python3", ["-c", script, JSON.stringify(calls)], { env });
  assert.deepEqual(JSON.parse(stdout), JSON.parse(JSON.stringify(results)));
});

test("Python accepts a decision after a turn that never began", MAY_HANG, async () => {
  const id = await server.newConversation("alice");
  const call = { toolCallId: "t", input: {} };
  await inPython("chat", id, chatRequest(), [{ ...call, type: "tool-input-available", toolName: "refund" }, { type: "tool-approval-request", toolCallId: "t", approvalId: "a" }]);
  assert.equal((await publisher.listRuns(id, { exclusive: "chat-approval" })).runs[0].queued, true);
  await (await publisher.startRun(id, { id: "dead", exclusive: "chat", timeout: "100ms" })).release();
  await until(async () => (await publisher.getRun(id, "dead")).endedAt, "the timeout", MAY_HANG.timeout);
  const decided = { id: "m", role: "assistant", parts: [{ ...call, type: "tool-refund", state: "approval-responded", approval: { id: "a", approved: true } }] };
  await inPython("chat", id, { runId: "next", after: "dead", messages: [decided] }, [{ type: "finish" }]);
  assert.equal((await publisher.getRun(id, "next")).state, "completed");
});
