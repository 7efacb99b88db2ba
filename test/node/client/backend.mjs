// The tokens, webhooks and conversations of `@statuswire/client/server`, against the real server
// and the Standard Webhooks reference library.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, test } from "node:test";
import { inspect } from "node:util";
import { Webhook } from "standardwebhooks";
import { runsOf } from "../../../client/dist/runs.js";
import { createPublisher, signToken, verifyWebhook } from "../../../client/dist/server.js";
import { needsDirectory } from "../directory.mjs";
import { MAY_HANG } from "../until.mjs";
import { Server } from "./statuswire.mjs";

const newSecret = () => `whsec_${randomBytes(32).toString("base64")}`;

describe("verifyWebhook", () => {
  const secret = newSecret();
  const event = { type: "run.answered", timestamp: "2026-01-19T12:00:00Z", data: { conversation: "c", run: "größer 🙂", question: "q", user: "alice" } };
  const body = JSON.stringify(event);
  const headersOf = (at = new Date(), key = secret) => ({ "webhook-id": "msg_1", "webhook-timestamp": `${Math.floor(at / 1_000)}`, "webhook-signature": new Webhook(key).sign("msg_1", at, body) });

  test("accepts what the reference library signs, in every form of a request", async () => {
    const signed = headersOf();
    const capitalized = Object.fromEntries(Object.entries(signed).map(([name, value]) => [name.toUpperCase(), [value]]));
    const rotating = { ...signed, "webhook-signature": `v1a,AAAA v1,*** ${headersOf(new Date(), newSecret())["webhook-signature"]} ${signed["webhook-signature"]}` };
    for (const more of [
      {},
      { headers: new Headers(signed) },
      { headers: capitalized },
      { headers: rotating },
      { body: Buffer.from(body) },
      { body: await new Response(body).arrayBuffer() },
      { secret: [newSecret(), `${secret}\n`] },
      { secret: "0f".repeat(32), headers: headersOf(new Date(), `whsec_${btoa("0f".repeat(32))}`) },
    ]) {
      assert.deepEqual(await verifyWebhook({ secret, headers: signed, body, ...more }), { ...event, id: "msg_1", timestamp: new Date(event.timestamp) });
    }
  });

  test("rejects what the reference library rejects", async () => {
    const signed = headersOf();
    const changed = Object.keys(signed).flatMap((name) => [undefined, "", "v1,", `1${signed[name]}`].map((value) => ({ headers: { ...signed, [name]: value } })));
    const untimely = [-600_000, 600_000].map((millis) => ({ headers: headersOf(new Date(Date.now() + millis)) }));
    for (const more of [{ body: `${body} ` }, { secret: newSecret() }, ...changed, ...untimely]) {
      const request = { secret, headers: signed, body, ...more };
      assert.throws(() => new Webhook(request.secret).verify(request.body, request.headers));
      await assert.rejects(verifyWebhook(request), { name: "AuthenticationError", kind: "webhook_signature" });
    }
  });

  test("names a wrong argument without quoting the secret", async () => {
    for (const more of [{ secret: undefined }, { secret: "whsec_" }, { secret: [] }, { secret: `${secret}*` }, { body: event }, { headers: undefined }]) {
      const isNamed = (error) => error.kind === "bad_request" && error.message.startsWith(Object.keys(more)[0]) && !inspect(error).includes(secret.slice(6));
      await assert.rejects(verifyWebhook({ secret, headers: headersOf(), body, ...more }), isNamed);
    }
  });
});

describe("a back end", { concurrency: true }, () => {
  const secret = `é${randomBytes(32).toString("hex")}`;
  const claims = { issuer: "app", audience: "statuswire" };
  let server;
  before(async () => {
    process.env.APP_SECRET = secret;
    server = await Server.start(undefined, 'token { secret: $APP_SECRET, issuer: "app", audience: "statuswire" }');
  });
  after(() => server.close());

  async function publisherWith(name, ...flags) {
    const token = await server.run("key", "create", name, "--role", "service", "--bearer", ...flags);
    return createPublisher({ url: server.http, token });
  }

  test("manages the conversations under its prefix", needsDirectory("it stores owners, members and titles", MAY_HANG), async (t) => {
    const publisher = await publisherWith("shop", "--conversation", "shop-", "--manage-conversations");
    assert.equal(await publisher.getConversation("shop-1"), undefined);
    const stored = { id: "shop-1", owner: "alice", members: ["42"], title: "Refund 🙂", categories: ["billing"] };
    assert.deepEqual(await publisher.putConversation("shop-1", { ...stored, members: [42] }), stored);
    assert.deepEqual(await publisher.getConversation("shop-1"), stored);

    const user = "auth0|a/b?c#%zoë";
    assert.deepEqual((await publisher.addMember("shop-1", user)).members, ["42", user]);
    const client = await server.connect(t, { token: await signToken({ secret, user, ...claims }) });
    const subscription = await client.conversation("shop-1").subscribe();
    for (let i = 0; i < 2; i++) assert.deepEqual(await publisher.removeMember("shop-1", user), stored);
    assert.equal((await subscription.closed).kind, "access_ended");
    await assert.rejects(publisher.removeMember("shop-1", "alice"), { errCode: 20105 });

    assert.deepEqual(await publisher.putConversation("shop-1", { owner: "bob" }), { id: "shop-1", owner: "bob", members: [], title: undefined, categories: [] });
    for (let i = 0; i < 2; i++) await publisher.deleteConversation("shop-1");
    assert.equal(await publisher.getConversation("shop-1"), undefined);

    const plain = await publisherWith("plain");
    for (const [by, id] of [[publisher, "other-1"], [plain, "shop-1"]]) {
      for (const act of [by.putConversation, by.getConversation, by.deleteConversation]) await assert.rejects(act(id, { owner: "alice" }), { retryable: false });
    }
  });

  test("answers and cancels for a user", needsDirectory("a key can act only for the members that a directory lists", MAY_HANG), async (t) => {
    const c = await server.newConversation("7");
    const [acting, worker] = [await publisherWith("approvals", "--act-for-users"), await publisherWith("worker")];
    const run = await worker.startRun(c, { id: "jobs/1", attempt: 2, controllers: [7] });
    t.after(() => run.release());
    await run.askWithoutWaiting("Refund?", { id: "q:0" });
    const answer = { question: "q:0", value: "yes", user: 7, attempt: 2 };
    await assert.rejects(worker.answerRun(c, run.id, answer), { retryable: false });
    await assert.rejects(acting.answerRun(c, run.id, { ...answer, user: "bob" }), { kind: "not_theirs" });
    await assert.rejects(acting.answerRun(c, run.id, { ...answer, attempt: 1 }), { code: "question_closed" });
    await acting.answerRun(c, run.id, answer);
    assert.deepEqual(await run.ask("Refund?", { id: "q:0" }), { user: "7", value: "yes" });
    await acting.cancelRun(c, run.id, { user: 7 });
    const client = await server.connect(t, { token: await signToken({ secret, user: 7, ...claims }) });
    assert.equal((await runsOf(client, c).get(run.id)).cancelledBy, "7");
  });

  test("signs tokens that the server accepts", MAY_HANG, async (t) => {
    for (const user of ["auth0|zoë", 42]) {
      const c = await server.newConversation(`${user}`);
      const token = await signToken({ secret: `${secret}\r\n`, user, expiresIn: "7d", ...claims, ...server.conversations.claimsOf(`${user}`) });
      const { iat, exp } = JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
      assert.equal(exp - iat, 7 * 86_400);
      await (await server.connect(t, { token })).conversation(c).join();
    }
    const [, payload] = (await signToken({ secret, user: "alice", conversations: ["c1", "alice-*"] })).split(".");
    assert.deepEqual(JSON.parse(Buffer.from(payload, "base64url")).conversations, ["c1", "alice-*"]);
    await assert.rejects(server.connect(t, { token: await signToken({ secret: `${secret}x`, user: "alice", ...claims }) }), { kind: "token_signature" });
    for (const more of [{ secret: "short" }, { secret: undefined }, { user: undefined }, { expiresIn: 3_600 }, { expiresIn: "0s" }, { conversations: "c1" }, { conversations: ["a.b"] }]) {
      await assert.rejects(signToken({ secret, user: "alice", ...more }), { kind: "bad_request", message: new RegExp(`^${Object.keys(more)[0]} `) });
    }
  });
});
