// All that an element shows for one set of settings: a notice, and the run or the list.

import { maxPageSize } from "../runs/requests.ts";
import type { RunSummary } from "../runs/run.ts";
import { type Connection, connectionOf } from "../stores/connection.ts";
import { Following, type Standing } from "../stores/following.ts";
import { lookoutOf } from "../stores/lookout.ts";
import { isLoss } from "../stores/loss.ts";
import { runListOf } from "../stores/runs.ts";
import type { Share } from "./connections.ts";
import { defaults } from "./defaults.ts";
import { keepingFocus, make, makeButton } from "./dom.ts";
import { type Emit, makeReporter } from "./events.ts";
import type { Hooks } from "./hooks.ts";
import { CardList, drawRuns, makeCard } from "./lists.ts";
import { loadMarkdown } from "./markdown.ts";
import { type Situation, noticeOf, NoticeView } from "./notice.ts";
import { drawEach, type Scene, type View } from "./scene.ts";
import { maxListed, type Settings } from "./settings.ts";
import { tailOf } from "./tail.ts";

const moreRuns = 25;
const ignore = (): void => {};

export class Content implements View {
  readonly element: HTMLElement;
  /** As in the last `statuswire-change`. */
  runs: readonly RunSummary[] = [];
  readonly #settings: Settings;
  readonly #scene: Scene;
  readonly #notice: NoticeView;
  readonly #report: (runs: readonly RunSummary[]) => void;
  readonly #stops: (() => void)[] = [];
  #connection: Connection = { state: "connecting", reason: undefined };
  #standing: Standing = { state: "offline", reason: undefined, retry: ignore };
  #content: Situation["content"] = "loading";
  #wasConnected = false;
  #blocked: string | undefined;
  #lastError = "";
  #hadAccess = false;

  /** Throws if the server's address is invalid. */
  constructor(settings: Settings, share: Share, hooks: Hooks, emit: Emit, send: Scene["send"]) {
    const { labels, run } = settings;
    this.#settings = settings;
    this.#scene = { ...settings, site: share.site, hooks, emit, send };
    if (defaults.isLink) lookoutOf(share.site.client).onlyConversation = settings.conversation;
    const redraw = (): void => hooks.redraw();
    addEventListener("hashchange", redraw); // it may name a line
    this.#stops.push(() => removeEventListener("hashchange", redraw));
    defaults.deadPaths?.listeners.add(redraw);
    this.#stops.push(() => defaults.deadPaths?.listeners.delete(redraw));
    this.#report = makeReporter(emit, run === undefined);
    this.#notice = new NoticeView(labels.retry, () =>
      this.#connection.state === "refused" ? share.replace() : this.#standing.retry(),
    );
    this.element = make("div", "stack", this.#notice.element);
    this.element.tabIndex = -1;
    if (settings.isMarkdown) void loadMarkdown(this.element).then(redraw);
    this.#stops.push(
      drawEach(connectionOf(share.site), (connection) => {
        this.#connection = connection;
        this.#wasConnected ||= connection.state === "connected";
        this.#drawNotice();
      }),
    );
    if ("server" in settings.source) this.#watchPolicy(settings.source.server);
    if (run === undefined) this.#showList();
    else this.#showRun(run);
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** To the client, a server that the page's policy blocks looks unreachable. */
  #watchPolicy(server: string): void {
    const listener = ({ effectiveDirective, disposition, blockedURI }: SecurityPolicyViolationEvent): void => {
      if (effectiveDirective !== "connect-src" || disposition !== "enforce" || !/^wss?:\/\//.test(blockedURI)) return;
      const { host, origin } = new URL(blockedURI);
      if (host === new URL(server, location.href).host) this.#blocked = origin;
      this.#drawNotice();
    };
    document.addEventListener("securitypolicyviolation", listener);
    this.#stops.push(() => document.removeEventListener("securitypolicyviolation", listener));
  }

  #showRun(id: string): void {
    const card = makeCard(this.#scene, id, "alone");
    this.element.append(card.element);
    card.show("full");
    this.#stops.push(
      () => card.stop(),
      drawEach(tailOf(this.#scene, id), (view) => {
        this.#take(view, view.run ? [view.run] : [], !view.run && !view.reason, view.preview !== undefined);
      }),
    );
  }

  #showList(): void {
    const { site, conversation, labels } = this.#scene;
    const list = new CardList(this.#scene, "listed", labels.runs);
    let stopReading = ignore;
    let limit = this.#settings.limit;
    const read = (): void => {
      const stopEarlier = stopReading;
      // It reads whole pages, to find open runs behind the newest ones.
      const store = runListOf(site, conversation, {
        steps: false,
        limit: Math.min(maxListed, Math.ceil(limit / maxPageSize) * maxPageSize),
      });
      stopReading = drawEach(store, (view) => {
        const isUnread = view.isLoading || (view.runs.length === 0 && view.reason !== undefined);
        if (isUnread && !isLoss(site.client, view.reason)) return this.#take(view, this.runs, true);
        keepingFocus(this.element, list.element, () => {
          more.hidden = drawRuns(list, view.runs, limit) === view.runs.length && (!view.hasMore || limit >= maxListed);
        });
        this.#take(view, view.runs, false);
      });
      stopEarlier();
    };
    const more = makeButton("button more", labels.showMore, () => {
      limit += moreRuns;
      read();
    });
    more.hidden = true;
    this.element.append(list.element, more);
    read();
    // The cards share this subscription.
    // Otherwise each run would add and remove it, and the server limits such changes.
    const shared = new Following(site, conversation, undefined, {
      onStatus: ignore,
      onTruncated: ignore,
      onDeleted: ignore,
      onRunDeleted: ignore,
      onLost: ignore,
      changed: ignore,
    });
    this.#stops.push(
      () => shared.stop(),
      () => list.stop(),
      () => stopReading(),
    );
  }

  #take(standing: Standing, runs: readonly RunSummary[], isLoading: boolean, hasPreview = false): void {
    this.#standing = standing;
    this.runs = runs;
    if (runs.length > 0 || hasPreview) this.#content = "shown";
    else this.#content = isLoading ? "loading" : "empty";
    this.#drawNotice();
    if (!isLoading) this.#report(runs);
    this.#hadAccess ||= runs.length > 0 || standing.state === "live";
  }

  #drawNotice(): void {
    const { run, source, labels: given } = this.#settings;
    const labels = this.#hadAccess ? { ...given, noAccess: given.accessEnded } : given;
    const connection = this.#connection;
    const standing = this.#standing;
    const notice = noticeOf(
      { connection, standing, run, wasConnected: this.#wasConnected, blocked: this.#blocked, content: this.#content },
      labels,
    );
    const canRetry =
      connection.state === "refused"
        ? "server" in source
        : connection.state === "connected" && standing.state === "ended" && standing.reason !== undefined;
    keepingFocus(this.element, this.element, () => this.#notice.draw(notice, canRetry));
    const last = this.#lastError;
    this.#lastError = notice?.error?.message ?? "";
    if (notice?.error && this.#lastError !== last) this.#scene.emit("statuswire-error", { error: notice.error });
  }
}
