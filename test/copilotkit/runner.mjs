// The how-to's runner in CopilotKit's real runtime, with CopilotKit's own client and a real server.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { root } from "../node/client/peers.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../node/until.mjs";

Object.assign(process.env, { COPILOTKIT_TELEMETRY_DISABLED: "true", DO_NOT_TRACK: "1" });
const { AbstractAgent } = await import("@ag-ui/client");
const { ProxiedCopilotRuntimeAgent } = await import("@copilotkit/core");
const { createCopilotNodeListener } = await import("@copilotkit/runtime/v2/node");
const { Observable } = await import("rxjs");

const eventually = (holds, what = String(holds)) => until(holds, what, MAY_HANG.timeout / 2);
const calls = [];

/** The test gives each call its events. */
class ScriptedAgent extends AbstractAgent {
  run(input) {
    const { threadId, runId } = input;
    return new Observable((events) => {
      const finish = (outcome) => (events.next({ type: "RUN_FINISHED", threadId, runId, ...(outcome && { outcome }) }), events.complete());
      this.call = { input, finish, events, say: (delta) => events.next({ type: "TEXT_MESSAGE_CHUNK", messageId: `a-${runId}`, delta }) };
      events.next({ type: "RUN_STARTED", threadId, runId });
      calls.push(this.call);
    });
  }

  abortRun() {
    this.call.isAborted = true;
  }
}

let server;
let folder;
const instances = [];
before(async () => {
  server = await Server.start(undefined, "metrics: http\n");
  const key = (name) => readFile(join(server.data, "keys", name), "utf8");
  Object.assign(process.env, { STATUSWIRE_URL: server.http, STATUSWIRE_TOKEN: await key("service.token"), STATUSWIRE_TOKEN_SECRET: await key("token.secret") });
  folder = await mkdtemp(join(tmpdir(), "statuswire-copilotkit-"));
  await mkdir(join(folder, "node_modules"));
  for (const name of ["@ag-ui", "@copilotkit", "rxjs", "ws"]) await symlink(join(root, "test", "copilotkit", "node_modules", name), join(folder, "node_modules", name));
  for (const name of ["package.json", "dist"]) await cp(join(root, "client", name), join(folder, "node_modules", "@statuswire", "client", name), { recursive: true });
  const howTo = await readFile(join(root, "docs", "how-to", "connect-an-ag-ui-agent.md"), "utf8");
  const [, code] = [...howTo.matchAll(/```js\n([^]*?)```/g)].find(([, text]) => text.includes("CopilotRuntime"));
  for (const name of ["one.mjs", "two.mjs"]) {
    await writeFile(join(folder, name), code);
    const { createRuntime, runner } = await import(pathToFileURL(join(folder, name)));
    const runtime = createRuntime({ default: new ScriptedAgent() }, ({ headers }) => ({ id: headers.get("x-user"), name: "User" }));
    const instance = createServer(createCopilotNodeListener({ runtime, basePath: "/api" })).listen(0, "127.0.0.1");
    instances.push(Object.assign(instance, { runner }));
    await once(instance, "listening");
  }
}, MAY_HANG);
after(async () => {
  for (const instance of instances) instance.close().closeAllConnections();
  await Promise.all([...instances.map(({ runner }) => runner.close()), server.close(), rm(folder, { recursive: true })]);
});

function tab(threadId, user, instance) {
  const runtimeUrl = `http://127.0.0.1:${instances[instance].address().port}/api`;
  const agent = Object.assign(new ProxiedCopilotRuntimeAgent({ runtimeUrl, agentId: "default", transport: "rest", headers: { "x-user": user } }), { threadId, events: [] });
  agent.subscribe({ onEvent: ({ event }) => void agent.events.push(event) });
  return agent;
}

const newThread = () => ((calls.length = 0), server.newConversation("alice", "--member", "bob"));
const shown = ({ messages }) => messages.map(({ content }) => content).join("|");
const sees = (agent, expected) => eventually(() => shown(agent) === expected, () => `${expected}; there is ${shown(agent)}`);
const call = async (number) => (await eventually(() => calls.length >= number), calls[number - 1]);

function say(agent, content) {
  agent.addMessage({ id: `u-${content}`, role: "user", content });
  return agent.runAgent();
}

test("a turn that one instance started is joined, refused and stopped through another", MAY_HANG, async () => {
  const id = await newThread();
  const [alice, bob, hasty, stale] = [tab(id, "alice", 0), tab(id, "bob", 1), tab(id, "bob", 1), tab(id, "bob", 0)];
  alice.addMessage({ id: "s", role: "system", content: "prompt" });
  const running = say(alice, "go");
  const first = await call(1);
  first.say("half");
  const joined = bob.connectAgent();
  await Promise.all([sees(alice, "prompt|go|half"), sees(bob, "go|half")]);
  await say(hasty, "me too");
  assert.equal(hasty.events.at(-1).code, "turn_in_progress");
  await server.kill();
  first.say(" more");
  await server.launch();
  await Promise.all([sees(alice, "prompt|go|half more"), sees(bob, "go|half more")]);
  bob.abortRun();
  await Promise.all([running, joined, eventually(() => first.isAborted)]);
  assert.deepEqual(alice.events.at(-1).outcome, { type: "cancelled" });
  await say(stale, "stale");
  assert.equal(stale.events.at(-1).code, "turn_outdated");

  const next = say(bob, "again");
  (await call(2)).say("ok");
  await sees(bob, "go|half more|again|ok");
  await bob.detachActiveRun();
  await next;
  calls[1].say(" still");
  calls[1].finish();
  await stale.connectAgent();
  assert.equal(shown(stale), "go|half more|again|ok still");
  assert.deepEqual([calls.length, calls[1].isAborted], [2, undefined]);
});

test("an interrupt is answered once, and only by a member", MAY_HANG, async () => {
  const id = await newThread();
  const tabs = [tab(id, "alice", 0), tab(id, "bob", 1)];
  const interrupts = [{ id: "i1", reason: "confirm" }];
  const running = say(tabs[0], "refund");
  (await call(1)).finish({ type: "interrupt", interrupts });
  await running;
  await tabs[1].connectAgent();
  assert.deepEqual(tabs.map((one) => one.pendingInterrupts), [interrupts, interrupts]);

  const carol = tab(id, "carol", 0);
  await carol.connectAgent();
  assert.deepEqual(carol.messages, []);
  await assert.rejects(say(carol, "mine"), /404|not found/i);

  const resume = [{ interruptId: "i1", status: "resolved", payload: { approved: true } }];
  const answers = Promise.all(tabs.map((one) => one.runAgent({ resume })));
  await eventually(() => tabs.some(({ events }) => events.at(-1).code?.startsWith("turn_")));
  (await call(2)).finish();
  await answers;
  assert.deepEqual(calls.map(({ input }) => input.resume), [undefined, resume]);
});

test("many turns in a minute meet no limit, and reconnecting duplicates nothing", MAY_HANG, async () => {
  const alice = tab(await newThread(), "alice", 0);
  const refused = await server.refusals();
  for (let turn = 1; turn <= 40; turn++) {
    const running = say(alice, `${turn}`);
    const made = await call(turn);
    if (turn === 40) made.events.next({ type: "REASONING_MESSAGE_CHUNK", messageId: "r", delta: "hm" });
    made.say("ok");
    made.finish();
    await running;
  }
  const messages = structuredClone(alice.messages);
  assert.match(shown(alice), /^1\|ok\|.*\|40\|hm\|ok$/);
  await alice.connectAgent();
  assert.deepEqual(alice.messages, messages);
  assert.deepEqual(await server.refusals(), refused);
});

test("the runner has the type of CopilotKit's class", MAY_HANG, async () => {
  const source = `
    import type { AgentRunner } from "@copilotkit/runtime/v2";
    import type { StatuswireRunner } from "@statuswire/client/ag-ui/copilotkit";
    export const convert = (runner: StatuswireRunner): AgentRunner => runner;
    // @ts-expect-error the types have been found
    export const wrong: AgentRunner = {};`;
  const compilerOptions = { module: "nodenext", strict: true, noEmit: true, skipLibCheck: true, types: [] };
  await writeFile(join(folder, "types.mts"), source);
  await writeFile(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["types.mts"] }));
  const compiler = join(root, "client", "node_modules", "typescript", "bin", "tsc");
  await promisify(execFile)("node", [compiler, "-p", folder]).catch((error) => assert.fail(error.stdout || error.message));
});
