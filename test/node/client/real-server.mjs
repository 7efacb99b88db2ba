// `@statuswire/client/testing/node` with the built binary.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { createClient } from "../../../client/dist/mod.js";
import { startServer } from "../../../client/dist/node-testing.js";
import { accessInToken, directoryConfig, needsDirectory } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";

const client = fileURLToPath(new URL("../../../client", import.meta.url)); // where the package's own name leads to itself
const binary = resolve(process.env.STATUSWIRE_BIN);
const realTemporary = tmpdir();

function directoryFor(t) {
  const directory = mkdtempSync(join(realTemporary, "statuswire-test-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Sets variables for one test, and returns its temporary directory. */
function isolate(t, variables = {}) {
  for (const [name, value] of Object.entries({ TMPDIR: directoryFor(t), ...variables })) {
    const before = process.env[name];
    process.env[name] = value;
    t.after(() => (before === undefined ? delete process.env[name] : (process.env[name] = before)));
  }
  return process.env.TMPDIR;
}

function runNode(type, code) {
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env; // it would take its results for a part of this test's
  return promisify(execFile)(process.execPath, [`--input-type=${type}`, "-e", code], { cwd: client, env: { ...env, STATUSWIRE_BIN: binary } });
}

const isDown = (url) => fetch(`${url}/readyz`).then(() => false, () => true);

test("the test that the README shows passes", needsDirectory("the README's test starts a server with the default settings", MAY_HANG), async () => {
  const [, snippet] = /```js\n(import [^`]*startServer[^`]*)```/.exec(readFileSync(join(client, "README.md"), "utf8"));
  assert.match((await runNode("module", snippet)).stdout, /^(#|ℹ) pass 1$/m);
});

test("a test plays the users of a job", MAY_HANG, async (t) => {
  const server = await startServer({ config: directoryConfig });
  t.after(server.stop);
  const { publisher } = server;
  if (!accessInToken) await publisher.putConversation("c", { owner: "alice", members: ["bob"] });

  await t.test("each user answers their own question", async () => {
    const answered = server.answer("c", "ask", { user: "bob", value: "b" }); // before the run exists
    const job = publisher.job("c", "ask", async ({ ask }) => {
      const answers = await Promise.all([ask("A?", { id: "a", approvers: ["alice"] }), ask("B?", { id: "b", approvers: ["bob"] })]);
      return answers.map(({ user, value }) => `${user} ${value}`);
    });
    assert.equal((await answered).text, "B?");
    await server.answer("c", "ask", { user: "alice", value: "a" });
    assert.deepEqual(await job, ["alice a", "bob b"]);
  });

  await t.test("a cancel stops the work, and a wait for an ended run fails at once", async () => {
    const job = publisher.job("c", "cancel", ({ ask }) => ask("Go on?"));
    await server.cancel("c", "cancel", { user: "alice" });
    assert.equal((await server.waitForEnd("c", "cancel")).state, "cancelled");
    await job;
    await assert.rejects(server.waitFor("c", "cancel", ({ state }) => state === "completed"), /did not meet the condition.*cancelled/);
  });

  await t.test("a client connects as a user", async () => {
    const page = createClient({ ...(await server.optionsFor("bob")), WebSocket });
    const subscription = await page.conversation("c").subscribe(["tool"]);
    await publisher.publish("c", { category: "tool", text: "Reading" });
    assert.equal((await subscription[Symbol.asyncIterator]().next()).value.text, "Reading");
    await page.close();
  });
});

test("it finds the program on the PATH, ignores the application's settings, and leaves nothing behind", MAY_HANG, async (t) => {
  const path = directoryFor(t);
  symlinkSync(binary, join(path, "statuswire"));
  const temporary = isolate(t, { PATH: path, STATUSWIRE_BIN: "", STATUSWIRE_CONFIG: join(path, "missing.conf") });
  const server = await startServer({ config: `${directoryConfig}metrics: http` });
  t.after(server.stop);
  assert.match(await (await fetch(`${server.url}/metrics`)).text(), /statuswire_/);
  assert.equal(readdirSync(temporary).length, 1);
  await Promise.all([server.stop(), server.stop()]);
  assert.deepEqual([await isDown(server.url), readdirSync(temporary)], [true, []]);
  await assert.rejects(server.optionsFor("alice"), /it is stopped/);
});

test("a program that is missing or does not start is reported, and leaves nothing behind", MAY_HANG, async (t) => {
  const path = directoryFor(t);
  const temporary = isolate(t, { PATH: path, STATUSWIRE_BIN: "" });
  await assert.rejects(startServer(), /cannot find the program statuswire: .*STATUSWIRE_BIN/);
  await assert.rejects(startServer({ binary: path }), /cannot find the program \S+statuswire-test-/);
  writeFileSync(join(path, "broken"), "#!/missing\n", { mode: 0o700 });
  await assert.rejects(startServer({ binary: "broken" }), /did not start .*ENOENT/);
  await assert.rejects(startServer({ binary: relative(".", binary), config: "no_such_setting: 1" }), /did not start \(exit code \d\)[^]*no_such_setting/);
  assert.deepEqual(readdirSync(temporary), []);
});

test("a CommonJS test that forgets to stop its server ends, and so does the server", MAY_HANG, async (t) => {
  const temporary = isolate(t);
  const options = JSON.stringify({ config: directoryConfig });
  const { stdout } = await runNode("commonjs", `require("@statuswire/client/testing/node").startServer(${options}).then(({ url }) => console.log(url))`);
  await until(() => isDown(stdout.trim()), "the server to end");
  assert.deepEqual(readdirSync(temporary), []);
});
