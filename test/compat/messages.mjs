// node messages.mjs MESSAGES.json RELEASE_DIR
//
// Classifies each message, as it was and as it is, with the code of the latest release's client
// and of nats.js; the results must be equal. The current client must get the same result
// from the code alone. Run by messages_test.go.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const require = createRequire(`${root}/client/`);
const { rolldown } = await import(pathToFileURL(require.resolve("rolldown")));
const { ProtocolHandler } = require("@nats-io/nats-core/internal");

const [file, release] = process.argv.slice(2);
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

const summary = ({ name, kind, limit, retryable, retryAfterMillis, operation, subject, queue } = {}) =>
  ({ name, kind, limit, retryable, retryAfterMillis, operation, subject, queue });

const released = await clientIn(release);
for (const { name, before, now } of pairs) assert.deepEqual([name, summary(released(now))], [name, summary(released(before))]);

for (const { name, before, now } of pairs.filter((pair) => pair.now.line)) {
  assert.deepEqual([name, summary(ProtocolHandler.toError(now.line))], [name, summary(ProtocolHandler.toError(before.line))]);
}

/** The message with other words: only the code and the prefixes of nats-server are left. */
function reworded({ line, reason, json, ...rest }) {
  const reword = (text) => text?.replace(/^(Permissions Violation.*?": |Authorization Violation: |).*(\[[^\]]+\]).*$/, "$1other words $2");
  return { ...rest, line: reword(line), reason: reword(reason), json: json && JSON.stringify({ error: { ...JSON.parse(json).error, description: "other words" } }) };
}

const current = await clientIn(root);
for (const { name, before, now, isNew } of pairs) {
  const error = current(reworded(now));
  assert.ok(error.code, `${name} has no code`);
  const expected = summary(released(before));
  assert.deepEqual([name, summary(error)], [name, expected], `${name}, by its code`);
  if (!isNew) assert.deepEqual([name, summary(current(before))], [name, expected], `${name}, from the release`);
}
