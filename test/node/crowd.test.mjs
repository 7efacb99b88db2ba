import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { open, PATIENT } from "./browser.mjs";
import { clients } from "./clients.mjs";
import { newConversation, newUser, startService } from "./server.mjs";

for (const client of clients) {
  describe(`${client.name}: joins beside a crowd of one user`, () => {
    let service;
    before(async () => {
      service = await startService();
    });
    after(() => service.close());

    test("who joins meanwhile is not refused, and the crowd is told to wait", async (t) => {
      const names = ["engine", "tool", "workflow", "progress", "error", "info"];
      const { user, token } = await newUser("crowd");
      const large = await newConversation(user);
      for (const name of names) await service.publish(large, name, "x".repeat(60_000));
      const other = await newUser("other");
      const small = await newConversation(other.user);
      await service.publish(small, "engine", "small");

      const refused = new Map();
      let answers = 0;
      let over = false;
      const ask = async (nc) => {
        while (!over && !nc.isClosed()) {
          try {
            const answer = (await nc.request(`edge.${large}.join`, undefined, { timeout: 3_000 })).json();
            if (answer.error !== undefined) {
              refused.set(answer.error.err_code, answer.error.code);
            } else {
              answers++;
              const { truncated, statuses, left_out } = answer.snapshot;
              assert.deepEqual([truncated, statuses.length, left_out.map(({ category }) => category)], [true, 4, ["engine", "tool"]]);
            }
          } catch (error) {
            if (error instanceof assert.AssertionError) throw error; // else the browser was too slow, or is gone
          }
        }
      };
      // All connect first: once this process is busy with the crowd's replies, a handshake can miss its deadline.
      const crowd = [];
      for (let i = 0; i < 12; i++) crowd.push((await open(t, client, token)).nc);
      const { nc } = await open(t, client, other.token);
      const asking = crowd.flatMap((member) => Array.from({ length: 16 }, () => ask(member)));
      const enough = AbortSignal.timeout(60_000);
      for (let i = 0; i < 10 || ((answers === 0 || !refused.has(20123)) && !enough.aborted); i++) {
        await setTimeout(60); // a connection may ask a hundred times a second
        for (const reply of await Promise.all([1, 2, 3].map(() => nc.request(`edge.${small}.join`, undefined, PATIENT)))) {
          const answer = reply.json();
          assert.equal(answer.error, undefined, JSON.stringify(answer.error));
          assert.equal(answer.snapshot.statuses.length, 1);
        }
      }
      over = true;
      await Promise.all(asking);
      assert.ok(answers > 0);
      assert.equal(refused.get(20123), 429, JSON.stringify([...refused]));
      for (const code of refused.values()) assert.ok(code === 429 || code === 503, String(code)); // all of it passing
    });
  });
}
