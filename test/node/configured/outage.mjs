// Needs: a server whose directory is the database `team`, which psql reaches. Pages outlast an outage of the
// directory, even if they must reconnect meanwhile and have only their client's default number of attempts.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { clients } from "../clients.mjs";
import { inSeconds, signToken, startService, ws } from "../server.mjs";
import { MAY_HANG, sleep, until } from "../until.mjs";

const sql = (text) => promisify(execFile)("psql", ["-q", "-v", "ON_ERROR_STOP=1", "-c", text, "team"]);

/** Follows c1, and returns the texts that arrive. The page must reconnect when its first token ends. */
async function follow(t, client, { name, tokenSeconds }) {
  let token = await signToken({ sub: "alice", exp: inSeconds(tokenSeconds) });
  const authenticator = client.authenticator(() => token);
  const nc = await client.connect({ servers: ws, name, authenticator, reconnectTimeWait: 100, reconnectJitter: 0 });
  t.after(() => nc.close());
  token = await signToken({ sub: "alice", exp: inSeconds(3600) });
  const texts = new Set();
  nc.subscribe("status.c1.engine", { callback: (error, message) => texts.add(error ?? message.json().text) });
  await nc.flush();
  return texts;
}

test("unmodified clients get every status after an outage", MAY_HANG, async (t) => {
  const service = await startService();
  t.after(() => service.close());
  await sql("insert into conversations values ('c1'); insert into members values ('c1', 'alice')");
  const pages = [];
  for (const client of clients) {
    pages.push(await follow(t, client, { tokenSeconds: 3600 }));
    pages.push(await follow(t, client, { name: crypto.randomUUID(), tokenSeconds: 8 }));
  }

  await sql("alter table members rename to gone");
  const published = [];
  for (let i = 0; i < 24; i++) {
    published.push(`status ${i}`);
    await service.publish("c1", "engine", published.at(-1));
    await sleep(500);
  }
  await sql("alter table gone rename to members");

  for (const texts of pages) {
    await until(() => texts.has(published.at(-1)), () => `the last status, after ${[...texts]}`);
    assert.deepEqual([...texts], published);
  }
});
