// Paging backwards, against the test server.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createClient, type HistoryCursor, type HistoryOptions } from "../src/mod.ts";
import { type HistoryPages, type PagesOptions, pagesOf } from "../src/stores/pages.ts";
import { Site } from "../src/stores/site.ts";
import { createTestServer } from "../src/testing.ts";

const options = { timeout: 30_000 };
const range = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => `${from + i}`);
const textsOf = ({ statuses }: HistoryPages<unknown>): string[] => statuses.map(({ text }) => text);

function begin(t: TestContext, stored: number) {
  const server = createTestServer();
  server.createConversation("demo", ["alice"]);
  for (const text of range(0, stored)) server.publish("demo", Number(text) < 3 ? "error" : "tool", text);
  const client = createClient(server.optionsFor("alice"));
  t.after(() => client.close());

  async function read(query: HistoryOptions): Promise<{ texts: string[]; cursors: HistoryCursor[] }> {
    const texts: string[] = [];
    const cursors: HistoryCursor[] = [];
    const statuses = client.conversation("demo").history({ ...query, onOlder: (cursor) => cursors.push(cursor) });
    for await (const { text } of statuses) texts.push(text);
    return { texts, cursors };
  }

  /** Returns a function that waits until the hook has nothing to load. */
  function mount(query: PagesOptions): () => Promise<HistoryPages<unknown>> {
    const store = pagesOf(new Site({ client }), "demo", query);
    t.after(store.subscribe(() => {}));
    return async () => {
      while (store.get().isLoading || store.get().isLoadingOlder) await new Promise((done) => setTimeout(done, 1));
      return store.get();
    };
  }
  return { server, read, mount };
}

test("a history pages backwards by its cursors, also with pages of several replies", options, async (t) => {
  const { read } = begin(t, 2_500);
  let before = {};
  for (const wanted of [range(1_300, 2_500), range(100, 1_300), range(0, 100)]) {
    const { texts, cursors } = await read({ last: 1_200, ...before });
    assert.deepEqual(texts, wanted);
    assert.equal(cursors.length, wanted[0] === "0" ? 0 : 1);
    before = { before: cursors[0] };
  }
  assert.deepEqual(await read({ before: 4, after: 1 }), { texts: ["1", "2"], cursors: [] });
});

test("a history rejects an invalid before, and a cursor from before a reset", options, async (t) => {
  const { server, read } = begin(t, 5);
  const invalid: unknown[] = [0, -1, 1.5, "3", {}, null];
  for (const before of invalid) await assert.rejects(read({ before: before as number }), { kind: "bad_request" });
  const { cursors } = await read({ last: 2 });
  server.reset();
  await assert.rejects(read({ before: cursors[0] as HistoryCursor }), { kind: "ahead_of_stream" });
});

test("useHistory loads one older page for a double click, and keeps its newer pages", options, async (t) => {
  const { server, mount } = begin(t, 20);
  const settled = mount({ last: 6, pageSize: 4, categories: ["tool"] });
  const first = await settled();
  assert.deepEqual([textsOf(first), first.hasOlder, first.hasMore], [range(14, 18), true, true]);
  first.loadOlder();
  first.loadOlder();
  assert.deepEqual(textsOf(await settled()), range(10, 18));
  first.more();
  server.cut();
  first.loadOlder();
  assert.deepEqual(textsOf(await settled()), range(6, 20));
  first.loadOlder();
  const last = await settled();
  assert.deepEqual([textsOf(last), last.hasOlder, last.truncated], [range(3, 20), false, undefined]);
  last.loadOlder();
  assert.equal(await settled(), last);
});

test("useHistory reports older statuses that have expired", options, async (t) => {
  const { server, mount } = begin(t, 5);
  const settled = mount({ last: 2 });
  const { loadOlder } = await settled();
  server.expire();
  loadOlder();
  const pages = await settled();
  assert.deepEqual([textsOf(pages), pages.hasOlder, pages.truncated?.reason], [["3", "4"], false, "retention"]);
});

for (const [page, stored] of [
  ["first", 2],
  ["second", 4],
] as const) {
  test(`useHistory reports what expired before an exactly full ${page} page`, options, async (t) => {
    const { server, mount } = begin(t, 1);
    server.expire();
    for (const text of range(0, stored)) server.publish("demo", "tool", text);
    const settled = mount({ last: 2, pageSize: 2 });
    const first = await settled();
    assert.deepEqual([first.hasOlder, first.truncated], [true, undefined]);
    first.loadOlder();
    const pages = await settled();
    assert.deepEqual([textsOf(pages), pages.hasOlder, pages.truncated?.reason], [range(0, stored), false, "retention"]);
  });
}

test("useHistory starts over when loading older statuses finds a reset", options, async (t) => {
  const { server, mount } = begin(t, 5);
  const settled = mount({ last: 2 });
  const { loadOlder } = await settled();
  server.reset();
  server.publish("demo", "tool", "new");
  loadOlder();
  const pages = await settled();
  assert.deepEqual([textsOf(pages), pages.hasOlder, pages.reason], [["new"], false, undefined]);
});

test("useHistory drops its statuses when an older page is refused, and can try again", options, async (t) => {
  const { server, mount } = begin(t, 5);
  const settled = mount({ last: 2 });
  const { loadOlder } = await settled();
  server.removeMember("demo", "alice");
  loadOlder();
  const failed = await settled();
  assert.deepEqual([textsOf(failed), failed.hasOlder, failed.reason?.kind], [[], false, "not_theirs"]);
  server.addMember("demo", "alice");
  failed.more();
  while ((await settled()).statuses.length === 0) await new Promise((done) => setTimeout(done, 1));
  const pages = await settled();
  assert.deepEqual([textsOf(pages), pages.reason], [["3", "4"], undefined]);
});
