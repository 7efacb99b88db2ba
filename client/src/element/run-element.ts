// The custom element: it turns attributes and properties into content, and starts again when they change.

import type { Client } from "../client.ts";
import { RunRequests } from "../runs/requests.ts";
import type { RunSummary } from "../runs/run.ts";
import { Bookmark } from "./bookmark.ts";
import { type Share, share } from "./connections.ts";
import { Content } from "./content.ts";
import type { Emit } from "./events.ts";
import { Hooks } from "./hooks.ts";
import type { Labels } from "./labels.ts";
import { isInterruption, type Notice, NoticeView, reconnectingNotice } from "./notice.ts";
import type { RunRequest } from "./scene.ts";
import { attributeNames, readSettings, type Settings } from "./settings.ts";
import { styleSheet } from "./styles.ts";

/** A server that renders pages can import this module, but has no DOM. */
const Base = (globalThis.HTMLElement ?? Object) as typeof HTMLElement;

/** An element that returns to the page within this time has only been moved. */
const moveMillis = 1_000;

const propertyOf = (attribute: string): string => attribute.replace("-url", "Url");

/** `<statuswire-run>`. See docs/reference/element.md. */
export class RunElement extends Base {
  static readonly observedAttributes: readonly string[] = attributeNames;

  static {
    for (const name of attributeNames.filter((other) => other !== "labels")) {
      Object.defineProperty(this.prototype, propertyOf(name), {
        configurable: true,
        get(this: Element) {
          return name === "cookie" || name === "markdown" || name === "tail"
            ? this.hasAttribute(name)
            : (this.getAttribute(name) ?? undefined);
        },
        set(this: Element, value: string | number | boolean | null | undefined) {
          if ((value ?? false) === false) this.removeAttribute(name);
          else this.setAttribute(name, value === true ? "" : `${value}`);
        },
      });
    }
  }

  // Each of these reads and sets its attribute.
  declare conversation?: string | undefined;
  declare run?: string | number | undefined;
  declare tokenUrl?: string | undefined;
  declare cookie?: boolean | undefined;
  declare server?: string | undefined;
  declare limit?: string | number | undefined;
  declare runUrl?: string | undefined;
  declare details?: string | undefined;
  declare markdown?: boolean | undefined;
  declare tail?: boolean | undefined;

  readonly #root = this.attachShadow({ mode: "open" });
  readonly #bookmark = new Bookmark(this.#root);
  readonly #hooks = new Hooks();
  /** Events that could not bubble, because the element was being moved. */
  #held: Event[] = [];
  #leaving: ReturnType<typeof setTimeout> | undefined;
  #client: Client | undefined;
  #labels: Partial<Labels> | string | undefined;
  #share: Share | undefined;
  #content: Content | undefined;
  /**
   * Says that a click was not sent.
   * It is set after the restart for the new user, and stays until the next click or restart.
   */
  #unsent: HTMLElement | undefined;
  #isScheduled = false;
  #isOutdated = true;

  constructor() {
    super();
    // A property that was set before the element was defined hides its accessor.
    for (const name of ["client", "actions", "userName", ...attributeNames.map(propertyOf)] as (keyof this)[]) {
      if (!Object.hasOwn(this, name)) continue;
      const value = this[name];
      delete this[name];
      Object.assign(this, { [name]: value });
    }
  }

  /** The application's own client, in place of `server` and `token-url`. The element never closes it. */
  get client(): Client | undefined {
    return this.#client;
  }

  set client(client: Client | undefined) {
    if (client === this.#client) return;
    this.#client = client;
    this.#restart();
  }

  /** Replaces some of the element's words, in place of the attribute. */
  get labels(): Partial<Labels> | string | undefined {
    return this.#labels;
  }

  set labels(labels: Partial<Labels> | string | undefined) {
    // A framework sets a new object with each render.
    if (JSON.stringify(labels) === JSON.stringify(this.#labels)) return;
    this.#labels = labels;
    this.#restart();
  }

  /** Returns the page's own buttons for a run or a step. It is called whenever that is drawn. */
  get actions(): Hooks["actions"] {
    return this.#hooks.actions;
  }

  set actions(actions: Hooks["actions"]) {
    this.#hooks.actions = actions;
    this.#hooks.redraw();
  }

  /** Returns the name to show for a user's id. Set it again when more names are known. */
  get userName(): Hooks["userName"] {
    return this.#hooks.userName;
  }

  set userName(userName: Hooks["userName"]) {
    this.#hooks.userName = userName;
    this.#hooks.redraw();
  }

  /** The run, or the list's runs, newest first. Empty until they are loaded. */
  get runs(): readonly RunSummary[] {
    return this.#content?.runs ?? [];
  }

  /**
   * Gets a new token and connects again, for all elements that share the connection.
   * Call it when the user changes and no event of the page tells.
   */
  reconnect(): void {
    this.#share?.replace();
  }

  /**
   * Gets a new token, and keeps the connection and the content. Resolves when the server has it.
   * An element that has not started yet needs none.
   */
  async renewToken(): Promise<void> {
    await this.#share?.site.client.renewToken();
  }

  connectedCallback(): void {
    this.#root.adoptedStyleSheets = [styleSheet(this.ownerDocument)];
    this.#bookmark.restore();
    this.#schedule();
  }

  disconnectedCallback(): void {
    this.#schedule();
  }

  attributeChangedCallback(_name: string, before: string | null, value: string | null): void {
    if (value !== before) this.#restart();
  }

  readonly #restart = (): void => {
    this.#isOutdated = true;
    this.#schedule();
  };

  /** Several changes at once, and a move within the page, cause at most one start. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      clearTimeout(this.#leaving);
      if (this.#isOutdated) {
        this.#isOutdated = !this.isConnected;
        this.#stop();
        if (this.isConnected) this.#start();
      } else if (this.isConnected) this.#resume();
      else this.#leaving = setTimeout(this.#restart, moveMillis);
    });
  }

  /** A page that keeps an element across a navigation moves it, so the user may have changed. */
  #resume(): void {
    this.#share?.check();
    this.#hooks.redraw(); // the buttons' guards stop outside the page
    for (const event of this.#held.splice(0)) this.dispatchEvent(event);
  }

  readonly #emit: Emit = (type, detail) => {
    if ("error" in detail) console.warn(`<${this.localName}>:`, detail.error); // the page shows only a label
    const event = new CustomEvent(type, {
      detail,
      bubbles: true,
      composed: true,
      cancelable: type === "statuswire-cancel" || type === "statuswire-answer",
    });
    if (this.isConnected || !this.#content) return this.dispatchEvent(event);
    this.#held.push(event);
    return true;
  };

  /** A connection that was there before may be a former user's, so the content waits for a check. */
  #start(): void {
    this.#orShowMistake(() => {
      const settings = readSettings(this, { client: this.#client, labels: this.#labels });
      const { conversation, labels } = settings;
      let lastCause: string | undefined;
      const checked = (error?: Error): void => {
        if (this.#content) return;
        if (!error) return this.#orShowMistake(() => this.#showContent(settings, joined));
        this.#show(noticeOf(reconnectingNotice(error, labels)));
        if (!isInterruption(error) && error.message !== lastCause) this.#emit("statuswire-error", { error });
        lastCause = error.message;
      };
      const joined = (this.#share = share(settings.source, { conversation, restart: this.#restart, checked }));
      if (joined.isConfirmed) this.#showContent(settings, joined);
      else this.#show(noticeOf({ kind: "loading", text: labels.loading }));
    });
  }

  #showContent(settings: Settings, joined: Share): void {
    const send = async (request: RunRequest): Promise<void> => {
      this.#forgetUnsent();
      if (await joined.send((client) => request(new RunRequests(client, settings.conversation)))) return;
      const text = settings.labels.userChanged;
      this.#root.prepend((this.#unsent ??= noticeOf({ kind: "problem", text })));
      throw new Error(text);
    };
    this.#content = new Content(settings, joined, this.#hooks, this.#emit, send);
    this.#show(this.#content.element);
  }

  #orShowMistake(begin: () => void): void {
    try {
      begin();
    } catch (error) {
      this.#stop();
      const notice = noticeOf({ kind: "problem", text: `<${this.localName}>: ${(error as Error).message}` });
      this.#show(notice);
      // The page's scripts may run after this one, and add their listeners or set `client`.
      const report = (): unknown => notice.isConnected && this.#emit("statuswire-error", { error: error as Error });
      if (
        performance
          .getEntriesByType("navigation")
          .some((entry) => (entry as PerformanceNavigationTiming).domContentLoadedEventStart === 0)
      ) {
        document.addEventListener("DOMContentLoaded", report);
      } else report();
    }
  }

  #show(element: HTMLElement): void {
    this.#root.replaceChildren(...(this.#unsent ? [this.#unsent] : []), element);
  }

  #forgetUnsent(): void {
    this.#unsent?.remove();
    this.#unsent = undefined;
  }

  #stop(): void {
    this.#content?.stop();
    this.#share?.release();
    this.#content = this.#share = this.#unsent = undefined;
    this.#held = [];
    this.#root.replaceChildren();
  }
}

function noticeOf(notice: Notice): HTMLElement {
  const view = new NoticeView("", () => {});
  view.draw(notice, false);
  return view.element;
}
