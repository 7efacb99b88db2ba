import assert from "node:assert/strict";
import { mock, test, type TestContext } from "node:test";
import type { StatuswireError } from "../src/errors.ts";
import { Feeds, type Listener } from "../src/feeds.ts";
import type { Message } from "../src/nats/message.ts";
import { Pacer } from "../src/pacer.ts";
import { permissionError } from "../src/refusal.ts";
import type { Requests } from "../src/request.ts";
import { FakeWire, settle } from "./wire.ts";

class Ear implements Listener {
  readonly heard: string[] = [];

  ready(subject: string): void {
    this.heard.push(`ready ${subject}`);
  }

  message({ subject }: Message): void {
    this.heard.push(subject);
  }

  refused(subject: string, { kind }: StatuswireError): void {
    this.heard.push(`refused ${subject} ${kind}`);
  }
}

function connected(): { feeds: Feeds; wire: FakeWire } {
  const feeds = new Feeds(new Pacer());
  const wire = new FakeWire();
  feeds.connected(wire);
  return { feeds, wire };
}

/** Listens to these, and answers when the server has them. */
async function listening(feeds: Feeds, wire: FakeWire, ...subjects: string[]): Promise<Ear> {
  const ear = new Ear();
  for (const subject of subjects) feeds.listen(subject, ear);
  await settle();
  wire.pong();
  await settle();
  assert.deepEqual(ear.heard.splice(0), subjects.map((subject) => `ready ${subject}`));
  return ear;
}

/** A clock that the test moves. */
function clock(t: TestContext): { pass(millis: number): Promise<void> } {
  mock.timers.enable({ apis: ["setTimeout"] });
  t.after(() => mock.timers.reset());
  return {
    async pass(millis) {
      mock.timers.tick(millis);
      await settle();
    },
  };
}

const tooMany = permissionError('Permissions Violation for Subscription to "status.c.a": this connection has 2 categories of 2: unsubscribe from one first [too_many_categories]');

test("a subject is ready when the server has answered what was sent after its SUB", async () => {
  const { feeds, wire } = connected();
  const ear = new Ear();
  feeds.listen("a", ear);
  feeds.listen("b", ear);
  await settle();
  assert.deepEqual(wire.sent, ["SUB a", "SUB b", "PING"]);
  assert.deepEqual(ear.heard, []);
  wire.pong();
  await settle();
  assert.deepEqual(ear.heard, ["ready a", "ready b"]);
});

test("a wildcard goes out before the categories that were asked for with it", async () => {
  const { feeds, wire } = connected();
  feeds.listen("status.c.workflow", new Ear());
  feeds.listen("status.c.*", new Ear());
  await settle();
  assert.deepEqual(wire.sent, ["SUB status.c.*", "SUB status.c.workflow", "PING"]);
});

test("who comes while others are on their way is ready after the next answer, not by theirs", async () => {
  const { feeds, wire } = connected();
  const [first, second] = [new Ear(), new Ear()];
  feeds.listen("a", first);
  await settle();
  feeds.listen("b", second);
  await settle();
  wire.pong();
  await settle();
  assert.deepEqual([first.heard, second.heard], [["ready a"], []]);
  assert.deepEqual(wire.sent, ["SUB a", "PING", "SUB b", "PING"]);
  wire.pong();
  await settle();
  assert.deepEqual(second.heard, ["ready b"]);
});

test("two who listen to the same share a SUB, which ends a while after the last of them", async (t) => {
  const { pass } = clock(t);
  const { feeds, wire } = connected();
  const [first, second] = [new Ear(), new Ear()];
  feeds.listen("a", first);
  await settle();
  wire.pong();
  await settle();
  feeds.listen("a", second);
  await settle();
  wire.message("a", { subject: "a" } as Message);
  assert.deepEqual([first.heard, second.heard], [["ready a", "a"], ["ready a", "a"]]);
  feeds.leave("a", first);
  feeds.leave("a", first);
  assert.deepEqual(wire.sent, ["SUB a", "PING"]);
  feeds.leave("a", second);
  await pass(2_000);
  assert.deepEqual(wire.sent, ["SUB a", "PING"]);
  await pass(500);
  assert.deepEqual(wire.sent, ["SUB a", "PING", "UNSUB a"]);
});

test("forty quick clicks cost a SUB for each subject, and one change for all that is not needed in the end", async (t) => {
  const { pass } = clock(t);
  const { feeds, wire } = connected();
  const subjects = ["a", "b", "c"].map((category) => `status.c.${category}`);
  const ear = new Ear();
  for (let click = 0; click < 40; click++) {
    const subject = subjects[click % 3] as string;
    feeds.listen(subject, ear);
    await pass(300);
    wire.pong();
    await pass(300);
    feeds.leave(subject, ear);
  }
  assert.deepEqual(wire.sent.filter((line) => line !== "PING"), subjects.map((subject) => `SUB ${subject}`));
  await pass(2_500);
  assert.deepEqual(wire.sent.slice(-3), subjects.map((subject) => `UNSUB ${subject}`));
});

test("the wildcard serves who listens to less, until that has a SUB of its own: nothing is missed between", async (t) => {
  const { pass } = clock(t);
  const { feeds, wire } = connected();
  const all = await listening(feeds, wire, "status.c.*");
  const some = new Ear();
  feeds.listen("status.c.a", some);
  feeds.leave("status.c.*", all);
  const arrive = (by: string, subject: string): void => wire.message(by, { subject } as Message);
  await settle();
  arrive("status.c.*", "status.c.a");
  arrive("status.c.*", "status.c.b");
  assert.deepEqual([some.heard, wire.sent], [["ready status.c.a", "status.c.a"], ["SUB status.c.*", "PING"]]);
  await pass(2_500);
  assert.deepEqual(wire.sent.slice(2), ["SUB status.c.a", "PING"]);
  arrive("status.c.*", "status.c.a");
  wire.pong();
  await settle();
  assert.deepEqual(wire.sent.slice(4), ["UNSUB status.c.*"]);
  arrive("status.c.a", "status.c.a");
  assert.deepEqual(some.heard, ["ready status.c.a", "status.c.a", "status.c.a", "status.c.a"]);
});

test("who listens to less is ready with the wildcard: after a reconnect, and who comes while it is on its way", async () => {
  const { feeds, wire } = connected();
  const [all, some, late] = [new Ear(), new Ear(), new Ear()];
  feeds.listen("status.c.*", all);
  feeds.listen("status.c.a", some);
  await settle();
  feeds.listen("status.c.b", late);
  wire.pong();
  await settle();
  assert.deepEqual([all.heard, some.heard, late.heard], [["ready status.c.*"], ["ready status.c.a"], ["ready status.c.b"]]);
  wire.message("status.c.*", { subject: "status.c.b" } as Message);
  assert.equal(late.heard.at(-1), "status.c.b");
});

test("a SUB of its own that is refused for a while leaves it to the wildcard, and is tried again after the server's seconds", async (t) => {
  const { pass } = clock(t);
  const { feeds, wire } = connected();
  const all = await listening(feeds, wire, "status.c.*");
  const some = new Ear();
  feeds.listen("status.c.a", some);
  feeds.leave("status.c.*", all);
  await pass(2_500);
  wire.refuse("status.c.a", permissionError('Permissions Violation for Subscription to "status.c.a": more than 30 subscription changes within a minute: try again in 12 s [too_many_subscription_changes retry_after=12]'));
  wire.pong();
  await pass(11_000);
  assert.deepEqual([some.heard, wire.sent.slice(2)], [["ready status.c.a"], ["SUB status.c.a", "PING"]]);
  await pass(1_000);
  wire.pong();
  await settle();
  assert.deepEqual(wire.sent.slice(4), ["SUB status.c.a", "PING", "UNSUB status.c.*"]);
});

test("who is served by a wildcard that ends is told why", async () => {
  const { feeds, wire } = connected();
  const all = await listening(feeds, wire, "status.c.*");
  const some = new Ear();
  feeds.listen("status.c.a", some);
  await settle();
  wire.refuse("status.c.*", permissionError('Permissions Violation for Subscription to "status.c.*": your access to conversation "c" has ended [access_ended]: the subscription has ended'));
  assert.deepEqual([all.heard, some.heard.slice(1)], [["refused status.c.* access_ended"], ["refused status.c.a access_ended"]]);
});

test("what lingers makes room for another conversation", async (t) => {
  clock(t);
  const { feeds, wire } = connected();
  const ear = await listening(feeds, wire, "status.c.*");
  feeds.leave("status.c.*", ear);
  feeds.listen("status.d.*", ear);
  await settle();
  assert.deepEqual(wire.sent.slice(2), ["UNSUB status.c.*", "SUB status.d.*", "PING"]);
});

/** Feeds on a server that replies to each report of left conversations as `reply` does. */
function keeping(reply: (away: string[]) => object): { feeds: Feeds; wire: FakeWire; go(from: string, to: string): Promise<string[]> } {
  const wire = new FakeWire();
  const json = async (_wire: unknown, _subject: string, payload: string): Promise<object> => {
    const { away } = JSON.parse(payload) as { away: string[] };
    wire.sent.push(`away ${away.join()}`);
    return reply(away);
  };
  const feeds = new Feeds(new Pacer(), { json } as unknown as Requests);
  feeds.connected(wire);
  const ear = new Ear();
  const go = async (from: string, to: string): Promise<string[]> => {
    feeds.leave(`status.${from}.*`, ear);
    feeds.listen(`status.${to}.*`, ear);
    await settle();
    wire.pong();
    await settle();
    return wire.sent.splice(0).filter((line) => line !== "PING");
  };
  return { feeds, wire, go };
}

test("a conversation that was left stays subscribed as long as the server advises it", async (t) => {
  const { pass } = clock(t);
  let most = 2;
  const { wire, go } = keeping((away) => ({ keep: away.slice(Math.max(0, away.length - most)) }));
  assert.deepEqual(await go("", "a"), ["SUB status.a.*"]);
  assert.deepEqual(await go("a", "b"), ["away a", "SUB status.b.*"]);
  assert.deepEqual(await go("b", "a"), ["away b"]);
  assert.deepEqual(await go("a", "c"), ["away b,a", "SUB status.c.*"]);
  assert.deepEqual(await go("c", "d"), ["away b,a,c", "UNSUB status.b.*", "SUB status.d.*"]);
  most = 1;
  await pass(2_500);
  most = 0;
  await pass(10_000);
  await pass(60_000);
  assert.deepEqual(wire.sent, ["away a,c", "UNSUB status.a.*", "away c", "UNSUB status.c.*"]);
});

test("kept conversations give way when a subscription is refused for room", async (t) => {
  clock(t);
  const { feeds, wire, go } = keeping((keep) => ({ keep }));
  await go("", "a");
  await go("a", "b");
  feeds.listen("status.c.a", new Ear());
  await settle();
  wire.refuse("status.c.a", tooMany);
  wire.pong();
  await settle();
  assert.deepEqual(wire.sent.slice(-3), ["UNSUB status.a.*", "SUB status.c.a", "PING"]);
});

test("if the reply names none to keep, as over HTTP, nothing is kept, and it is asked once", async (t) => {
  clock(t);
  const { go } = keeping(() => ({ subscriptions: [], limits: {} }));
  await go("", "a");
  assert.deepEqual(await go("a", "b"), ["away a", "UNSUB status.a.*", "SUB status.b.*"]);
  assert.deepEqual(await go("b", "a"), ["UNSUB status.b.*", "SUB status.a.*"]);
});

test("a limit on how many there are is met only when nothing lingers", async (t) => {
  clock(t);
  const { feeds, wire } = connected();
  const ear = await listening(feeds, wire, "status.c.a", "status.c.b");
  feeds.leave("status.c.a", ear);
  feeds.listen("status.c.c", ear);
  await settle();
  wire.refuse("status.c.c", tooMany);
  wire.pong();
  await settle();
  assert.deepEqual([wire.sent.slice(3), ear.heard], [["SUB status.c.c", "PING", "UNSUB status.c.a", "SUB status.c.c", "PING"], []]);
  wire.refuse("status.c.c", tooMany);
  assert.deepEqual(ear.heard, ["refused status.c.c limited"]);
});

test("a refusal is told to all who listen, and what is listened to again is sent again", async () => {
  const { feeds, wire } = connected();
  const [first, second] = [new Ear(), new Ear()];
  for (const ear of [first, second]) feeds.listen("status.c.a", ear);
  await settle();
  wire.refuse("status.c.a", permissionError('Permissions Violation for Subscription to "status.c.a": [not_theirs] conversation "c" is not found or not yours'));
  wire.pong();
  await settle();
  for (const ear of [first, second]) assert.deepEqual(ear.heard, ["refused status.c.a not_theirs"]);
  feeds.listen("status.c.a", first);
  await settle();
  wire.pong();
  await settle();
  assert.deepEqual(wire.sent, ["SUB status.c.a", "PING", "SUB status.c.a", "PING"]);
  assert.deepEqual([first.heard.at(-1), second.heard.length], ["ready status.c.a", 1]);
});

test("all are sent again on the next connection, also when the last one ended before it answered", async () => {
  const { feeds, wire } = connected();
  const ear = new Ear();
  feeds.listen("a", ear);
  await settle();
  const late = wire.callbacks.get("a");
  wire.end();
  feeds.disconnected();
  const next = new FakeWire();
  feeds.connected(next);
  await settle();
  assert.deepEqual([next.sent, ear.heard], [["SUB a", "PING"], []]);
  late?.onMessage({ subject: "from the old one" } as Message);
  wire.pong();
  next.pong();
  await settle();
  assert.deepEqual(ear.heard, ["ready a"]);
});

test("who listens at any moment after the connection has come is not overlooked", async () => {
  for (let ticks = 0; ticks < 12; ticks++) {
    const { feeds, wire } = connected();
    for (let i = 0; i < ticks; i++) await Promise.resolve();
    feeds.listen("a", new Ear());
    await settle();
    assert.deepEqual(wire.sent, ["SUB a", "PING"], `after ${ticks} microtasks`);
  }
});

test("who leaves before anything is sent costs nothing", async () => {
  const { feeds, wire } = connected();
  const ear = new Ear();
  feeds.listen("a", ear);
  feeds.leave("a", ear);
  await settle();
  assert.deepEqual([wire.sent, ear.heard], [[], []]);
});

test("more than the server would take at once is spread over time", { timeout: 10_000 }, async () => {
  const pacer = new Pacer();
  const began = performance.now();
  for (let i = 0; i < 60; i++) await pacer.take();
  const took = performance.now() - began;
  assert.ok(took >= 450, `60 were sent within ${took} ms`); // 40 at once, then 40 a second
});
