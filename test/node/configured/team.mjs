// Needs: a server whose directory is the database `team`, which psql reaches. What an
// application sees when its rows change, by each of the clients that it may have.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import WebSocket from "ws";
import { connect } from "../../../client/dist/mod.js";
import { Heard } from "../browser.mjs";
import { clients } from "../clients.mjs";
import { inSeconds, signToken, startService, statuswire, ws } from "../server.mjs";
import { sleep } from "../until.mjs";

const run = promisify(execFile);
const sql = (text, database = "team") => run("psql", ["-q", "-v", "ON_ERROR_STOP=1", "-c", text, database]);

/** Returns when the server has what was sent, also by the next connection: a token may end meanwhile. */
async function confirmed(nc) {
  for (;;) {
    const failure = await nc.flush().catch((error) => error);
    if (!/disconnect/i.test(failure?.message)) { // nats.ws says DISCONNECT
      if (failure) throw failure;
      return;
    }
    await sleep(50);
  }
}

/** nats-core or nats.ws, as an application uses it. */
const unmodified = (client) => ({
  name: client.name,
  async open(t, token) {
    const nc = await client.connect({ servers: ws, authenticator: client.authenticator(token), reconnectTimeWait: 100, maxReconnectAttempts: -1 });
    t.after(() => nc.close());
    return {
      closed: nc.closed(),
      async follow(conversation) {
        const [texts, errors] = [new Heard(), new Heard()];
        nc.subscribe(`status.${conversation}.engine`, {
          callback: (error, message) => (error ? errors.add(error) : texts.add(message.json().text)),
        });
        await confirmed(nc);
        return { texts, errors };
      },
    };
  },
});

/** The package in client/, as an application uses it. */
const ours = {
  name: "@statuswire/client",
  async open(t, token) {
    const client = await connect({ servers: ws, token, WebSocket, reconnect: { firstMillis: 100 } });
    t.after(() => client.close());
    return {
      closed: client.closed,
      async follow(conversation) {
        const [texts, errors] = [new Heard(), new Heard()];
        const onEnd = (error) => error?.kind !== "closed" && errors.add(error);
        await client.conversation(conversation).subscribe(["engine"], { onStatus: ({ text }) => texts.add(text), onEnd }).catch(errors.add.bind(errors));
        return { texts, errors };
      },
    };
  },
};

let service;
before(async () => {
  service = await startService();
});
after(() => service.close());

let users = 0;
/** A user with so many conversations, and those of somebody else that are asked for. */
async function newMember(count, strange = 0) {
  const user = `user${++users}`;
  const all = Array.from({ length: count + strange }, (_, i) => `${user}-${i}`);
  await sql(`insert into conversations values ${all.map((c) => `('${c}')`)}; insert into members values ${all.slice(0, count).map((c) => `('${c}', '${user}')`)}`);
  return { user, all };
}

/** Follows as soon as that is granted: the news of it may be on their way. */
async function followSoon(browser, conversation) {
  for (;;) {
    const followed = await browser.follow(conversation);
    if (followed.errors.list.length === 0) return followed;
    await sleep(50);
  }
}

for (const client of [...clients.map(unmodified), ours]) {
  describe(`${client.name}, and rows that change`, { concurrency: true }, () => {
    const reaches = async (conversation, { texts }) => {
      await service.publish(conversation, "engine", "hi");
      await texts.until((list) => list.at(-1) === "hi", `a status of ${conversation}`);
    };
    const lasting = (user) => signToken({ sub: user, exp: inSeconds(3600) });

    test("of three conversations one is taken away, and another given", async (t) => {
      const { user, all } = await newMember(3, 1);
      const token = await lasting(user);
      const browser = await client.open(t, () => token);
      const three = await Promise.all(all.slice(0, 3).map((c) => browser.follow(c)));
      for (const i of [0, 1, 2]) await reaches(all[i], three[i]);
      assert.match((await (await browser.follow(all[3])).errors.atLeast(1))[0].message, /is not found or not yours/);

      await sql(`delete from members where conversation = '${all[1]}'`);
      assert.match((await three[1].errors.atLeast(1))[0].message, /your access to conversation .* has ended/);
      await sql(`insert into members values ('${all[3]}', '${user}')`);
      await reaches(all[3], await followSoon(browser, all[3]));
      for (const i of [0, 2]) await reaches(all[i], three[i]);
      assert.deepEqual([0, 2].map((i) => three[i].errors.list), [[], []]);
    });

    test("a user who is blocked is out, and told why", async (t) => {
      const { user, all } = await newMember(1);
      const token = await lasting(user);
      const browser = await client.open(t, () => token);
      await reaches(all[0], await browser.follow(all[0]));
      await statuswire("user", "block", user, "--message", "ask Bob");
      assert.match((await browser.closed).message, /user blocked.*ask Bob/);
    });

    test("a token that ends is followed by a fresh one, and nothing is noticed", async (t) => {
      const { user, all } = await newMember(1);
      const [short, long] = [await signToken({ sub: user, exp: inSeconds(5) }), await lasting(user)];
      let asked = 0;
      const browser = await client.open(t, () => (asked++ === 0 ? short : long));
      const followed = await browser.follow(all[0]);
      // Who has just come back may subscribe a moment after that, and a busy machine takes a token's time.
      const hearsMore = async () => {
        for (const before = followed.texts.list.length; followed.texts.list.length === before; await sleep(50)) await service.publish(all[0], "engine", "still here");
      };
      await hearsMore();
      while (asked < 2) await sleep(20);
      await hearsMore();
      assert.deepEqual(followed.errors.list, []);
    });

    test("a token that ends, and there is no other: closed, with the reason", async (t) => {
      const { user } = await newMember(1);
      const stale = await signToken({ sub: user, exp: inSeconds(5) });
      const browser = await client.open(t, () => stale);
      assert.match((await browser.closed).message, /token expired/);
    });
  });

  test(`${client.name}: with the database away one comes in, and what must be asked waits until it is back`, async (t) => {
    const { user, all } = await newMember(1);
    await sql("alter database team allow_connections false; select pg_terminate_backend(pid) from pg_stat_activity where datname = 'team'", "postgres");
    const token = await signToken({ sub: user, exp: inSeconds(3600) });
    const browser = await client.open(t, () => token);
    const early = browser.follow(all[0]);
    await sql("alter database team allow_connections true", "postgres");
    const followed = await early;
    await service.publish(all[0], "engine", "back");
    assert.deepEqual(await followed.texts.atLeast(1), ["back"]);
    assert.deepEqual(followed.errors.list, []);
  });
}
