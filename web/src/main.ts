// Wires the page: form → connection → events → model → views. What is watched stands
// in the page's address, so that a reload, a bookmark and the back button bring it back.

import { addressOf, type Watched, readWatched, webSocketUrl } from "./address.ts";
import { showDeadPathsAsText } from "./application-paths.ts";
import { Connection } from "./connection.ts";
import { loadDemo, noDemo } from "./demo.ts";
import { keepStart, keepToken, keptToken, takeStart } from "./kept.ts";
import { emptyModel, type Event, type Model, statusesOf, update } from "./model.ts";
import { noticesOf } from "./notices.ts";
import { makeBoardView } from "./view/board.ts";
import { makeFoldsView } from "./view/folds.ts";
import { makeFormView, type Wish } from "./view/form.ts";
import { makeIntroView } from "./view/intro.ts";
import { makeLinkView } from "./view/link.ts";
import { makeNoticesView } from "./view/notices.ts";
import { makePublishView } from "./view/publish.ts";
import { makeRunsView } from "./view/runs.ts";
import { makeSwitchesView } from "./view/switches.ts";
import { makeTimelineView } from "./view/timeline.ts";
import type { Action } from "./words.ts";

/** A flood of statuses is drawn ten times a second, not with every frame. */
const drawPauseMillis = 100;

let model: Model = emptyModel;
let connection: Connection | null = null;
let current: Wish | null = null;
let drawing = false;
let lastDraw = 0;

const form = makeFormView({ onWatch: watch, onDisconnect: disconnect }, keptToken());
const publish = makePublishView();
const intro = makeIntroView();
const drawNotices = makeNoticesView(act);
const views: readonly ((model: Model) => void)[] = [
  makeLinkView(),
  form.draw,
  makeFoldsView(),
  makeSwitchesView(switchCategory),
  (drawn) => drawNotices(noticesOf(drawn, Date.now(), location.origin)),
  intro.draw,
  makeRunsView(),
  makeBoardView(),
  publish.draw,
  makeTimelineView({
    onPause: (on) => emit({ type: "pause", on }),
    onClear: () => emit({ type: "clear" }),
  }),
];

function emit(event: Event): void {
  model = update(model, event);
  scheduleDraw();
}

/** Draws with the next frame, but not more often than the eye needs. */
function scheduleDraw(): void {
  if (drawing) return;
  drawing = true;
  const wait = Math.max(0, lastDraw + drawPauseMillis - performance.now());
  setTimeout(() => requestAnimationFrame(drawAll), wait);
}

function drawAll(now: number): void {
  drawing = false;
  lastDraw = now;
  for (const draw of views) draw(model);
}

function watch(wish: Wish): void {
  const { user, token, conversation } = wish;
  const isOtherUser = user !== current?.user || token !== current.token;
  const place = isOtherUser ? undefined : connection?.placeIn(conversation);
  current = wish;
  keepToken(token);
  remember(wish);
  if (connection === null || connection.isOver || isOtherUser) {
    connection?.close();
    connection = new Connection({ url: webSocketUrl(location.href), token: user === "" ? token : () => demoToken(user), emit });
  }
  emit({ type: "opening", conversation, isOtherUser });
  const { categories } = model;
  const on = categories.filter(({ state }) => state === "on").map(({ name }) => name);
  connection.watch(conversation, { place, start: takeStart(conversation), on: categories.length === 0 ? undefined : on, drawn: () => statusesOf(model) });
}

/** Null when the server has no such user any more. */
async function demoToken(name: string): Promise<string | null> {
  const { users } = await loadDemo(location.href);
  return users.find(({ user }) => user === name)?.token ?? null;
}

/** Puts it into the page's address; the first one in place of the address without any. */
function remember(watched: Watched): void {
  const before = readWatched(location.href);
  if (before.conversation === watched.conversation && before.user === watched.user) return;
  const address = addressOf(location.href, watched);
  if (before.conversation === "") history.replaceState(null, "", address);
  else history.pushState(null, "", address);
}

function disconnect(): void {
  connection?.close();
  keepToken("");
  emit({ type: "link", link: { state: "closed", reason: undefined, nextAt: undefined }, at: Date.now() });
}

function switchCategory(name: string, on: boolean): void {
  emit({ type: "category", name, on });
  connection?.switch(name, on);
}

/** What a notice offers. */
function act(action: Action): void {
  if (action === "token" || action === "conversation") form.ask(action);
  else if (action === "connect" && connection?.isOver === false) connection.retry();
  else if (current !== null) watch(current);
}

/** Watches what the page's address says, if that is all that is needed. */
function go(): void {
  const watched = readWatched(location.href);
  const isThere = watched.conversation === current?.conversation && watched.user === current.user;
  if (!isThere && form.fill(watched)) form.submit();
}

async function start(): Promise<void> {
  const demo = await loadDemo(location.href).catch(() => noDemo);
  form.offer(demo.users);
  publish.name(demo.data);
  intro.offer(demo);
  go();
}

showDeadPathsAsText();
scheduleDraw();
setInterval(scheduleDraw, 1_000);
addEventListener("popstate", go);
addEventListener("pagehide", () => {
  const sequences = model.timeline.entries.map(({ status }) => status.sequence);
  if (model.conversation !== null && sequences.length > 0) keepStart(model.conversation, Math.min(...sequences));
});
void start();
