// Stored statuses in `history({ last })` and in the stores behind the hooks.

import assert from "node:assert/strict";
import { mock, test, type TestContext } from "node:test";
import { type Client, createClient, type HistoryOptions, RequestError, type WebSocketConstructor } from "../src/mod.ts";
import { latestOf } from "../src/stores/latest.ts";
import { membersOf } from "../src/stores/members.ts";
import { pagesOf } from "../src/stores/pages.ts";
import { ProviderSite } from "../src/stores/provider.ts";
import { Site } from "../src/stores/site.ts";
import type { Store } from "../src/stores/store.ts";
import { type TimelineOptions, TimelineStore } from "../src/stores/timeline.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";
import { settle } from "./wire.ts";

const options = { timeout: 30_000 };
const range = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => `${from + i}`);
const textsOf = (statuses: readonly { text: string }[]): string[] => statuses.map(({ text }) => text);

interface Socket {
  send(text: string): void;
  onmessage(event: { data: ArrayBuffer }): void;
}

/** Refuses `last`, as the real server does above 10,000. */
const refusingLast = (Base: new (url: string) => Socket) =>
  class extends Base {
    #sid = "";
    override send(text: string): void {
      this.#sid = /SUB _INBOX\S+ (\d+)/.exec(text)?.[1] ?? this.#sid;
      const request = /PUB \S+\.history (\S+) \d+\r\n.*"last".*\r\n/;
      const [, reply] = request.exec(text) ?? [];
      super.send(text.replace(request, ""));
      if (reply === undefined) return;
      const head = "NATS/1.0\r\nNats-Service-Error: last is too large\r\n\r\n";
      const all = head + JSON.stringify({ error: { code: 400, err_code: 20101, description: "last is too large" } });
      const { buffer } = new TextEncoder().encode(
        `HMSG ${reply} ${this.#sid} ${head.length} ${all.length}\r\n${all}\r\n`,
      );
      setImmediate(() => this.onmessage({ data: buffer as ArrayBuffer }));
    }
  };

function begin(t: TestContext, stored = 0, refusesLast = false): { server: TestServer; client: Client; site: Site } {
  const server = createTestServer();
  server.createConversation("demo", ["alice"]);
  for (const text of range(0, stored)) server.publish("demo", Number(text) < 3 ? "error" : "tool", text);
  const settings = server.optionsFor("alice");
  const client = createClient(
    refusesLast ? { ...settings, WebSocket: refusingLast(settings.WebSocket as never) } : settings,
  );
  t.after(() => client.close());
  return { server, client, site: new Site({ client }) };
}

/** Subscribes, and returns the first value that fits. */
async function when<T>(store: Store<T>, fits: (value: T) => boolean): Promise<T> {
  store.subscribe(() => {});
  while (!fits(store.get())) await new Promise((resolve) => setTimeout(resolve, 1));
  return store.get();
}

const isLive = ({ state }: { state: string }): boolean => state === "live";

for (const refusesLast of [false, true]) {
  const of = refusesLast ? "a server that refuses `last`" : "the server";

  test(`a history has the last statuses of ${of}`, options, async (t) => {
    const { client } = begin(t, 1_300, refusesLast);
    const cases: [HistoryOptions, string[]][] = [
      [{ last: 3 }, range(1_297, 1_300)],
      [{ last: 1_200 }, range(100, 1_300)],
      [{ last: 5, limit: 2 }, range(1_295, 1_297)],
      [{ last: 5, categories: ["error"], maxAgeMillis: 600_000 }, range(0, 3)],
      [{ last: 0 }, []],
    ];
    for (const [query, wanted] of cases) {
      const texts = [];
      for await (const { text } of client.conversation("demo").history(query)) texts.push(text);
      assert.deepEqual(texts, wanted);
    }
    await assert.rejects(client.conversation("demo").history({ last: -1 }).next(), { kind: "bad_request" });
  });

  test(`a timeline is live with the newest statuses of ${of}, for each filter and limit`, options, async (t) => {
    const timeline = new TimelineStore(begin(t, 150, refusesLast).site, "demo");
    const cases: [TimelineOptions, string[]][] = [
      [{}, range(50, 150)],
      [{ categories: ["error"] }, range(0, 3)],
      [{ limit: 120 }, range(30, 150)],
    ];
    for (const [shown, wanted] of cases) {
      timeline.set(shown);
      const { statuses, truncated, reason } = await when(timeline, isLive);
      assert.deepEqual([textsOf(statuses), truncated, reason], [wanted, undefined, undefined]);
    }
  });
}

test("stored statuses are not unseen in a timeline that starts paused", options, async (t) => {
  const { server, site } = begin(t, 5);
  const timeline = new TimelineStore(site, "demo", { paused: true });
  await when(timeline, isLive);
  server.publish("demo", "tool", "new");
  const { statuses, unseen } = await when(timeline, (value) => value.unseen > 0);
  assert.deepEqual([textsOf(statuses), unseen], [range(0, 5), 1]);
});

test(
  "a persisted timeline that was empty has what came while it was unmounted, or reports its loss",
  options,
  async (t) => {
    const storage = new Map<string, string>();
    Object.defineProperty(globalThis, "sessionStorage", {
      value: { getItem: (key: string) => storage.get(key) ?? null, setItem: storage.set.bind(storage) },
      configurable: true,
    });
    t.after(() => Reflect.deleteProperty(globalThis, "sessionStorage"));
    for (const isExpired of [false, true]) {
      const { server, client, site } = begin(t);
      const persist = `${isExpired}`;
      await when(new TimelineStore(site, "demo", { persist }), isLive);
      await client.close();
      for (const text of range(0, 3)) server.publish("demo", "tool", text);
      if (isExpired) server.expire();
      const next = new Site(server.optionsFor("alice"));
      t.after(() => next.client.close());
      const { statuses, truncated } = await when(new TimelineStore(next, "demo", { persist }), isLive);
      assert.deepEqual(
        [textsOf(statuses), truncated?.reason],
        isExpired ? [[], "retention"] : [range(0, 3), undefined],
      );
    }
  },
);

test("progress is found behind a newer status without it", options, async (t) => {
  const { server, site } = begin(t);
  for (const step of [1, 2]) server.publish("demo", "tool", "step", { metadata: { step, total_steps: 3 } });
  server.publish("demo", "tool", "no step");
  const { progress, latest } = await when(latestOf(site, "demo"), (value) => value.progress !== undefined);
  assert.deepEqual([progress?.step, latest.tool?.text], [2, "no step"]);
});

test("every store retries a conversation that is created late", options, async (t) => {
  const { server, site } = begin(t);
  const [timeline, latest, members, pages] = [
    new TimelineStore(site, "late"),
    latestOf(site, "late"),
    membersOf(site, "late"),
    pagesOf(site, "late"),
  ];
  await Promise.all(
    [timeline, latest, members, pages].map((store) =>
      when<{ reason: { kind: string } | undefined }>(store, ({ reason }) => reason?.kind === "not_theirs"),
    ),
  );
  server.createConversation("late", ["alice"]);
  server.publish("late", "tool", "created");
  assert.deepEqual(textsOf((await when(timeline, isLive)).statuses), ["created"]);
  assert.equal((await when(latest, isLive)).latest.tool?.text, "created");
  assert.equal((await when(members, (value) => value.members.length > 0)).reason, undefined);
  assert.deepEqual(textsOf((await when(pages, ({ isLoading }) => !isLoading)).statuses), ["created"]);
});

for (const feed of ["a feed", "no feed"]) {
  test(
    `with ${feed}, stores wait an hour for access with few requests, and then resume at once`,
    options,
    async (t) => {
      mock.timers.enable({ apis: ["setTimeout"] });
      t.after(() => mock.timers.reset());
      let now = performance.now();
      t.mock.method(performance, "now", () => now);
      const server = createTestServer();
      const base = server.optionsFor("alice");
      let requests = 0;
      class Socket extends (base.WebSocket as new (url: string) => { send(text: string): void }) {
        override send(text: string): void {
          if (text.includes("late") && !text.includes("latest")) requests++;
          super.send(text);
        }
      }
      const client = createClient({ ...base, WebSocket: Socket as WebSocketConstructor });
      t.after(() => client.close());
      if (feed === "no feed") {
        t.mock.method(client, "latest", () => Promise.reject(new RequestError("refused", "cannot list")));
      }
      const site = new Site({ client });
      const [timeline, members, other] = [
        new TimelineStore(site, "late"),
        membersOf(site, "late"),
        new TimelineStore(site, "later"),
      ];
      for (const store of [timeline, members, other]) store.subscribe(() => {});
      const run = async (seconds: number, stepMillis: number): Promise<void> => {
        for (const end = now + seconds * 1_000; now < end; now += stepMillis) {
          await settle();
          mock.timers.tick(stepMillis);
        }
      };
      await run(10, 50);
      requests = 0;
      await run(3_600, 1_000);
      assert.ok(requests <= 60 * (feed === "a feed" ? 2 : 15), `${requests} requests`);
      assert.deepEqual(
        [timeline.get().state, timeline.get().reason?.kind, members.get().reason?.kind],
        ["ended", "not_theirs", "not_theirs"],
      );
      server.createConversation("late", ["alice"]);
      await run(feed === "a feed" ? 0.5 : 9, 50);
      assert.deepEqual([timeline.get().state, members.get().members.length, other.get().state], ["live", 1, "ended"]);
      await client.close();
      await run(0.5, 50);
      assert.deepEqual([other.get().state, other.get().reason?.kind], ["ended", "closed"]);
    },
  );
}

test("another client, server or opaque token string needs another site, and another token function does not", () => {
  const site = new ProviderSite({ servers: ["/ws"], token: () => "a" });
  assert.equal(site.next({ servers: ["/ws"], token: () => "b" }), site);
  assert.ok(!site.fits({ servers: "/other", token: () => "a" }));
  assert.ok(!site.fits({ client: {} as Client }));
  assert.ok(!new ProviderSite({ servers: "/ws", token: "alice" }).fits({ servers: "/ws", token: "bob" }));
});

test("a client ends when the server finds another user in its new token", async (t) => {
  const { server } = begin(t);
  let user = "alice";
  const client = createClient({ ...server.optionsFor(user), token: () => user });
  await client.connected;
  user = "bob";
  await assert.rejects(client.renewToken(), { kind: "token_other_user" });
  assert.deepEqual([client.state, client.reason?.kind], ["refused", "token_other_user"]);
});

test("a site is outdated before its client can log in as another user", async (t) => {
  const { server } = begin(t);
  let user = "alice";
  const site = new Site({ ...server.optionsFor(user), token: () => user });
  const { client } = site;
  await client.connected;
  user = "bob";
  await assert.rejects(client.renewToken());
  assert.deepEqual([site.isOutdated, client.state, await client.closed], [true, "closed", undefined]);
});
