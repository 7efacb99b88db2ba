// `useStatuses` with older statuses, against the test server.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createClient } from "../src/mod.ts";
import { readStatus } from "../src/status.ts";
import { whole } from "../src/stores/coverage.ts";
import { StatusList } from "../src/stores/list.ts";
import { Site } from "../src/stores/site.ts";
import { endOthers } from "../src/stores/store.ts";
import { type Timeline, type TimelineOptions, TimelineStore } from "../src/stores/timeline.ts";
import { createTestServer } from "../src/testing.ts";

const options = { timeout: 30_000 };
const range = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);
const sequencesOf = ({ statuses }: Pick<Timeline<unknown>, "statuses">): number[] =>
  statuses.map(({ sequence }) => sequence);

function begin(t: TestContext, stored: number, given: TimelineOptions = {}) {
  const server = createTestServer();
  server.createConversation("demo", ["alice"]);
  const publish = (count: number, category = "tool"): number[] =>
    range(1, count).map(() => server.publish("demo", category, "text"));
  publish(stored);
  const client = createClient(server.optionsFor("alice"));
  t.after(() => client.close());
  const site = new Site({ client });
  const store = new TimelineStore(site, "demo", given);
  let leave = store.subscribe(() => {});
  t.after(() => leave());

  async function when(isDone: (view: Timeline<unknown>) => boolean): Promise<Timeline<unknown>> {
    while (!isDone(store.get())) {
      t.signal.throwIfAborted();
      await new Promise((done) => setTimeout(done, 1));
    }
    return store.get();
  }
  const isIdle = (view: Timeline<unknown>): boolean => view.state === "live" && !view.isLoadingOlder;
  const endsWith = (last: number | undefined) =>
    when((view) => isIdle(view) && view.statuses.at(-1)?.sequence === last);
  async function loadOlder(): Promise<Timeline<unknown>> {
    (await when(isIdle)).loadOlder();
    return when(isIdle);
  }
  function whileHidden(act: () => void): void {
    leave();
    endOthers(site.lingering, "other");
    act();
    leave = store.subscribe(() => {});
  }
  return { server, store, publish, when, endsWith, loadOlder, whileHidden };
}

test(
  "older statuses stay while new ones arrive, also across a reconnect and a hidden component",
  options,
  async (t) => {
    const { server, publish, endsWith, loadOlder, whileHidden } = begin(t, 300);
    const first = await endsWith(300);
    assert.deepEqual([sequencesOf(first), first.hasOlder], [range(201, 300), true]);
    first.loadOlder();
    first.loadOlder();
    assert.deepEqual(sequencesOf(await endsWith(300)), range(101, 300));
    publish(120);
    assert.deepEqual(sequencesOf(await endsWith(420)), range(101, 420));
    server.cut();
    publish(120);
    assert.deepEqual(sequencesOf(await endsWith(540)), range(101, 540));
    whileHidden(() => publish(120));
    assert.deepEqual(sequencesOf(await endsWith(660)), range(101, 660));
    const last = await loadOlder();
    assert.deepEqual([sequencesOf(last), last.hasOlder, last.truncated], [range(1, 660), false, undefined]);
  },
);

test("statuses that the limit has dropped can be loaded again", options, async (t) => {
  const { publish, endsWith, loadOlder } = begin(t, 3, { limit: 5 });
  assert.equal((await endsWith(3)).hasOlder, false);
  publish(6);
  const full = await endsWith(9);
  assert.deepEqual([sequencesOf(full), full.hasOlder], [range(5, 9), true]);
  assert.deepEqual(sequencesOf(await loadOlder()), range(1, 9));
});

test("a paused list loads older statuses, and joins them to all that arrived meanwhile", options, async (t) => {
  const { store, publish, when, endsWith, loadOlder } = begin(t, 20, { limit: 5 });
  await endsWith(20);
  store.set({ limit: 5, paused: true });
  publish(30);
  await when(({ unseen }) => unseen > 0);
  assert.deepEqual(sequencesOf(await loadOlder()), range(11, 20));
  store.set({ limit: 5 });
  assert.deepEqual(sequencesOf(await endsWith(50)), range(11, 50));
});

test("expired statuses are reported, before the list and within it", options, async (t) => {
  const { server, publish, endsWith, loadOlder } = begin(t, 12, { limit: 4 });
  await loadOlder();
  server.expire();
  const view = await loadOlder();
  assert.deepEqual([sequencesOf(view), view.hasOlder, view.truncated?.reason], [range(5, 12), false, "retention"]);
  server.stop();
  publish(2);
  server.expire();
  publish(1);
  server.start();
  assert.equal((await endsWith(15)).truncated?.firstSequence, 15);
});

test("lost access and a reset drop the older statuses, and a page that is under way", options, async (t) => {
  const { server, publish, when, endsWith, loadOlder } = begin(t, 20, { limit: 4 });
  (await loadOlder()).loadOlder();
  server.removeMember("demo", "alice");
  const lost = await when(({ state }) => state === "ended");
  assert.deepEqual([lost.statuses, lost.hasOlder, lost.isLoadingOlder], [[], false, false]);
  server.addMember("demo", "alice");
  lost.retry();
  assert.deepEqual(sequencesOf(await endsWith(20)), range(17, 20));
  (await loadOlder()).loadOlder();
  server.reset();
  publish(6);
  assert.deepEqual(sequencesOf(await endsWith(6)), range(3, 6));
  assert.deepEqual(sequencesOf(await loadOlder()), range(1, 6));
});

test("a list with older statuses is bounded, and then has older ones again", () => {
  const list = new StatusList();
  list.cover(undefined, whole);
  list.pin(undefined, whole);
  for (const sequence of range(1, 10_010)) list.add(readStatus("status.c.tool", sequence, {}, {}), 5);
  const statuses = list.shown(undefined, 5);
  assert.deepEqual(sequencesOf({ statuses }), range(6, 10_010));
  assert.deepEqual(list.older(undefined, statuses), { all: 6, plain: 6 });
});

for (const seed of range(1, 8)) {
  test(
    `the list is always the end of the history, and hasOlder says if there is more: seed ${seed}`,
    options,
    async (t) => {
      let state = seed;
      const below = (bound: number): number => (state = (state * 48_271) % 2_147_483_647) % bound;
      const { server, store, publish, when, loadOlder, whileHidden } = begin(t, 0, { limit: 4 });
      const published: { sequence: number; category: string }[] = [];
      let given: TimelineOptions = { limit: 4 };
      const set = (changes: TimelineOptions): void => store.set((given = { ...given, ...changes }));
      const burst = (): void => {
        const category = ["tool", "tool", "info", "error"][below(4)] as string;
        for (const sequence of publish(1 + below(9), category)) published.push({ sequence, category });
      };
      async function readPaused(): Promise<void> {
        set({ paused: true });
        burst();
        if (below(2) === 0) await loadOlder();
        set({ paused: false });
      }
      const steps = [
        burst,
        burst,
        loadOlder,
        loadOlder,
        readPaused,
        () => [server.cut(), burst()],
        () => whileHidden(burst),
        () => set({ limit: 2 + below(6) }),
        () => set({ categories: [undefined, ["tool"], ["info", "error"]][below(3)] }),
      ];
      for (let step = 0; step < 30; step++) {
        await steps[below(steps.length)]?.();
        const wanted = published.filter(({ category }) => given.categories?.includes(category) ?? true);
        const all = wanted.map(({ sequence }) => sequence);
        const view = await when((now) => now.state === "live" && now.statuses.at(-1)?.sequence === all.at(-1));
        const shown = sequencesOf(view);
        assert.deepEqual(shown, all.slice(all.length - shown.length), `step ${step}`);
        assert.ok(shown.length >= Math.min(all.length, 2), `step ${step}`);
        assert.equal(view.hasOlder, shown.length < all.length, `step ${step}`);
      }
    },
  );
}
