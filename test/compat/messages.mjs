// node messages.mjs MESSAGES.json RELEASE_DIR...
//
// Classifies each message, as it was and as it is, with the code of each released client
// and of nats.js; the results must be equal. The current client must get the same result
// from the code alone. Run by messages_test.go.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const require = createRequire(`${root}/client/`);
const { rolldown } = await import(pathToFileURL(require.resolve("rolldown")));
const { ProtocolHandler } = require("@nats-io/nats-core/internal");

const [file, ...releases] = process.argv.slice(2);
const pairs = JSON.parse(readFileSync(file, "utf8"));

/** Returns a function that classifies a message with the client in this source tree. */
async function clientIn(tree) {
  const { output } = await (await rolldown({ input: `${tree}/client/src/refusal.ts` })).generate({ format: "esm" });
  const client = await import(`data:text/javascript,${encodeURIComponent(output[0].code)}`);
  return ({ line = "", closeCode, reason = "", json, upgrade }) => {
    if (upgrade) return client.upgradeError?.("ws://a", JSON.parse(json).error.code, JSON.parse(json), 5_000);
    if (json !== undefined) return client.answerError(JSON.parse(json));
    return closeCode === undefined ? client.permissionError(line) : client.closeError(closeCode, reason, line);
  };
}

/** The patterns that a release has outside refusal.ts, each with the text that it is applied to. */
function otherPatternsIn(tree) {
  return [
    ["shared/trunk.ts", /const isFull = \/(.*)\/;/, ({ line = "" }) => line],
    ["http/session.ts", /\/(\^this .*)\/\.test\(description\)/, ({ json }) => (json ? JSON.parse(json).error.description : "")],
  ].flatMap(([name, find, textOf]) => {
    const path = `${tree}/client/src/${name}`;
    if (!existsSync(path)) return [];
    const pattern = new RegExp(find.exec(readFileSync(path, "utf8"))[1]);
    return [(message) => pattern.test(textOf(message))];
  });
}

const summary = ({ name, kind, limit, retryable, retryAfterMillis, operation, subject, queue } = {}) =>
  ({ name, kind, limit, retryable, retryAfterMillis, operation, subject, queue });

const clients = new Map();
for (const tree of releases) {
  const [classify, patterns] = [await clientIn(tree), otherPatternsIn(tree)];
  clients.set(tree, classify);
  const judge = (message) => [summary(classify(message)), ...patterns.map((matches) => matches(message))];
  for (const { name, before, now } of pairs) assert.deepEqual({ name, tree, is: judge(now) }, { name, tree, is: judge(before) });
}

for (const { name, before, now } of pairs.filter((pair) => pair.now.line)) {
  assert.deepEqual([name, summary(ProtocolHandler.toError(now.line))], [name, summary(ProtocolHandler.toError(before.line))]);
}

/** The message with other words: only the code and the prefixes of nats-server are left. */
function reworded({ line, reason, json, ...rest }) {
  const reword = (text) => text?.replace(/^(Permissions Violation.*?": |Authorization Violation: |).*(\[[^\]]+\]).*$/, "$1other words $2");
  return { ...rest, line: reword(line), reason: reword(reason), json: json && JSON.stringify({ error: { ...JSON.parse(json).error, description: "other words" } }) };
}

const current = await clientIn(root);
for (const { name, source, before, now } of pairs) {
  const error = current(reworded(now));
  assert.ok(error.code, `${name} has no code`);
  const expected = { ...summary(clients.get(source)(before)), ...(error.code === "token_not_yet_valid" && { retryable: true }) };
  assert.deepEqual([name, summary(error)], [name, expected], `${name}, by its code`);
  assert.deepEqual([name, summary(current(before))], [name, expected], `${name}, from an older server`);
}
