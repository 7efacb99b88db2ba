import assert from "node:assert/strict";
import { mock, test, type TestContext } from "node:test";
import type { Client } from "../src/client.ts";
import { connectionOf } from "../src/stores/connection.ts";
import { latestOf } from "../src/stores/latest.ts";
import { membersOf } from "../src/stores/members.ts";
import { keepSince, pagesOf } from "../src/stores/pages.ts";
import { ProviderSite } from "../src/stores/provider.ts";
import { Site } from "../src/stores/site.ts";
import { live, type Store } from "../src/stores/store.ts";
import { TimelineStore } from "../src/stores/timeline.ts";
import type { SubscribeOptions } from "../src/subscription.ts";
import { readStatus } from "../src/status.ts";
import type { PresenceOptions } from "../src/watch.ts";
import { settle } from "./wire.ts";

function clock(t: TestContext): void {
  mock.timers.enable({ apis: ["setTimeout"] });
  t.after(() => mock.timers.reset());
}

test("a store runs while somebody listens, and over a component that goes and comes back at once", async (t) => {
  clock(t);
  const lives: string[] = [];
  let count = 0;
  let changed = (): void => {};
  const store = live<number>(0, (tell) => {
    lives.push("start");
    changed = tell;
    return { value: () => ++count, stop: () => lives.push("stop") };
  });
  assert.equal(store.get(), 0);
  assert.deepEqual(lives, []);
  let told = 0;
  store.subscribe(() => told++)();
  const leave = store.subscribe(() => told++);
  for (let i = 0; i < 10; i++) changed();
  assert.equal(store.get(), 1); // drawn meanwhile
  await settle();
  assert.deepEqual([told, store.get(), lives], [1, 1, ["start"]]);
  leave();
  leave();
  mock.timers.tick(1_000);
  assert.deepEqual([lives, store.get()], [["start", "stop"], 0]);
});

test("a burst of changes is drawn once in a frame, and the last one too", async (t) => {
  clock(t);
  let at = 1_000;
  t.mock.method(performance, "now", () => at);
  let count = 0;
  let changed = (): void => {};
  const store = live<number>(0, (tell) => {
    changed = tell;
    return { value: () => count, stop: () => {} };
  });
  const drawn: number[] = [];
  store.subscribe(() => {
    drawn.push(store.get());
    at += 50; // it takes long
  });
  for (; count < 300; at++) {
    count++;
    changed();
    await settle();
    mock.timers.tick(1);
  }
  mock.timers.tick(16);
  assert.deepEqual([drawn[0], drawn.at(-1), drawn.length < 300 / 10], [1, 300, true]);
});

/** A client whose subscriptions the test plays. */
function fakeClient(): { client: Client; asked: { categories: unknown; options: SubscribeOptions }[]; filters: unknown[] } {
  const asked: { categories: unknown; options: SubscribeOptions }[] = [];
  const filters: unknown[] = [];
  const subscribe = async (categories: unknown, options: SubscribeOptions): Promise<unknown> => {
    asked.push({ categories, options });
    return { state: "live", setCategories: async (wanted: unknown) => void filters.push(wanted) };
  };
  return { client: { conversation: () => ({ subscribe }) } as unknown as Client, asked, filters };
}

test("all who ask for the latest of a conversation share a subscription", async () => {
  const { client, asked } = fakeClient();
  const site = new Site({ client });
  const stops = [latestOf(site, "c"), latestOf(site, "c")].map((store) => store.subscribe(() => {}));
  await settle();
  asked[0]?.options.onStatus?.(readStatus("status.c.progress", 7, { text: "two", metadata: { step: 2, total_steps: 3 } }, {}));
  asked[0]?.options.onStatus?.(readStatus("status.c.progress", 8, { text: "no step" }, {}));
  const { latest, progress } = latestOf(site, "c").get();
  assert.deepEqual([asked.length, latest.progress?.text, progress?.step, progress?.total], [1, "no step", 2, 3]);
  for (const stop of stops) stop();
});

test("a filter changes the subscription of a timeline, and hides at once what is left out", async () => {
  const { client, asked, filters } = fakeClient();
  const timeline = new TimelineStore(new Site({ client }), "c", { categories: ["a", "b"] });
  const stop = timeline.subscribe(() => {});
  await settle();
  for (const [i, category] of ["a", "b"].entries()) asked[0]?.options.onStatus?.(readStatus(`status.c.${category}`, i, {}, {}));
  timeline.set({ categories: ["b"] });
  timeline.set({ categories: ["b"] }); // drawn again
  await settle();
  assert.deepEqual([timeline.get().statuses.map(({ category }) => category), filters, asked.length], [["b"], [["b"]], 1]);
  stop();
});

test("who leaves while it connects ends what was asked for, and hears no more", async (t) => {
  clock(t);
  const { client, asked } = fakeClient();
  const timeline = new TimelineStore(new Site({ client }), "c");
  let told = 0;
  timeline.subscribe(() => told++)();
  await settle();
  mock.timers.tick(1_000);
  asked[0]?.options.onState?.("live", undefined);
  await settle();
  assert.deepEqual([asked[0]?.options.signal?.aborted, told], [true, 0]);
});

test("a conversation that cannot be says why, in place of an error that nobody catches", async () => {
  const client = { conversation: () => { throw new Error("no conversation"); } } as unknown as Client;
  const timeline = new TimelineStore(new Site({ client }), "no spaces");
  timeline.subscribe(() => {});
  await settle();
  assert.deepEqual([timeline.get().state, timeline.get().reason?.message], ["ended", "no conversation"]);
});

test("who goes to another conversation leaves all of the last one at once, which is one change for the server", async (t) => {
  clock(t);
  const asked: { of: string; signal: AbortSignal }[] = [];
  const ask = (of: string, signal: AbortSignal | undefined): Promise<unknown> => {
    asked.push({ of, signal: signal as AbortSignal });
    return new Promise(() => {});
  };
  const conversation = (id: string): unknown => ({
    subscribe: (_: unknown, { signal }: SubscribeOptions) => ask(id, signal),
    presence: ({ signal }: PresenceOptions) => ask(id, signal),
  });
  const site = new Site({ client: { conversation } as unknown as Client });
  const storesOf = (id: string): Store<unknown>[] => [new TimelineStore(site, id), latestOf(site, id), membersOf(site, id)];
  const leaves = storesOf("last").map((store) => store.subscribe(() => {}));
  for (const leave of leaves) leave();
  const left = (): string[] => asked.filter(({ signal }) => signal.aborted).map(({ of }) => of);
  assert.deepEqual(left(), []); // it may come back
  for (const store of storesOf("next")) store.subscribe(() => {});
  assert.deepEqual([left(), asked.length], [["last", "last", "last"], 6]);
});

test("while nobody knows which conversation it will be, nothing is asked for", async () => {
  const site = new Site({ get client(): Client { throw new Error("it is asked"); } });
  for (const store of [new TimelineStore(site, undefined), latestOf(site, undefined), membersOf(site, undefined), pagesOf(site, undefined)]) {
    store.subscribe(() => {})();
    await settle();
    assert.equal(store.get(), store.initial);
  }
});

test("an interface has one client, made when it is needed, closed after it has gone, and with the last token function", async (t) => {
  clock(t);
  let sockets = 0;
  class Socket {
    close(): void {}
    constructor() {
      sockets++;
    }
  }
  const asked: string[] = [];
  const options = { servers: "wss://a.example", WebSocket: Socket };
  const site = new ProviderSite({ ...options, token: () => (asked.push("old"), "token") });
  const stay = site.hold();
  stay();
  const leave = site.hold();
  assert.equal(sockets, 0);
  site.update({ ...options, token: () => (asked.push("new"), "token") });
  connectionOf(site).subscribe(() => {});
  const { client } = site;
  await settle();
  assert.deepEqual([client.state, site.client === client, asked, sockets], ["connecting", true, ["new"], 1]);
  leave();
  mock.timers.tick(1_000);
  assert.equal(client.state, "closed");
});

test("a history since an hour ago is the same question with each drawing, and since another day another one", (t) => {
  mock.timers.enable({ apis: ["Date"] });
  t.after(() => mock.timers.reset());
  const kept = keepSince();
  const hourAgo = (): Date => new Date(Date.now() - 3_600_000);
  const first = hourAgo();
  for (let drawing = 0; drawing < 3; drawing++) {
    assert.deepEqual(kept({ since: hourAgo(), pageSize: 7 }), { since: first, pageSize: 7 });
    mock.timers.tick(600_000);
  }
  for (const day of [1, 1, 2]) {
    assert.deepEqual(kept({ since: new Date(day) }), { since: new Date(day) });
    mock.timers.tick(600_000);
  }
  assert.deepEqual([kept({}), kept(undefined)], [{}, undefined]);
});
