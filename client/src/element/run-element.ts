// The custom element: it turns attributes and properties into content, and starts again when they change.

import type { Client } from "../client.ts";
import type { RunSummary } from "../runs/run.ts";
import { type Share, share } from "./connections.ts";
import { Content } from "./content.ts";
import type { Emit } from "./events.ts";
import type { Labels } from "./labels.ts";
import { NoticeView } from "./notice.ts";
import { attributeNames, readSettings } from "./settings.ts";
import { styleSheet } from "./styles.ts";

/** A server that renders pages can import this module, but has no DOM. */
const Base = (globalThis.HTMLElement ?? Object) as typeof HTMLElement;

/** `<statuswire-run>`. See docs/reference/element.md. */
export class RunElement extends Base {
  static readonly observedAttributes: readonly string[] = attributeNames;

  readonly #root = this.attachShadow({ mode: "open" });
  #client: Client | undefined;
  #labels: Partial<Labels> | string | undefined;
  #share: Share | undefined;
  #content: Content | undefined;
  #isScheduled = false;
  #isOutdated = true;

  constructor() {
    super();
    // A property that was set before the element was defined hides its accessor.
    for (const name of ["client", "labels"] as const) {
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
    if (JSON.stringify(labels) === JSON.stringify(this.#labels)) return; // a framework sets a new object with each render
    this.#labels = labels;
    this.#restart();
  }

  /** The run, or the list's runs, newest first. Empty until they are loaded. */
  get runs(): readonly RunSummary[] {
    return this.#content?.runs ?? [];
  }

  /** Gets a new token and connects again, for all elements that share the connection. Call it when the user changes. */
  reconnect(): void {
    this.#share?.replace();
  }

  connectedCallback(): void {
    this.#root.adoptedStyleSheets = [styleSheet(this.ownerDocument)];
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
      if (this.isConnected && !this.#isOutdated) return;
      this.#isOutdated = !this.isConnected;
      this.#stop();
      if (this.isConnected) this.#start();
    });
  }

  #start(): void {
    const emit: Emit = (type, detail) => this.dispatchEvent(new CustomEvent(type, { detail, bubbles: true, composed: true, cancelable: type === "statuswire-cancel" || type === "statuswire-answer" }));
    try {
      const settings = readSettings(this, { client: this.#client, labels: this.#labels });
      this.#share = share(settings.source, this.#restart);
      this.#content = new Content(settings, this.#share, emit);
      this.#root.append(this.#content.element);
    } catch (error) {
      this.#stop();
      const notice = new NoticeView("", () => {});
      notice.draw({ kind: "problem", text: `<${this.localName}>: ${(error as Error).message}` }, false);
      this.#root.append(notice.element);
      // The page's scripts may run after this one, and add their listeners or set `client`.
      const report = (): unknown => notice.element.isConnected && emit("statuswire-error", { error: error as Error });
      if (performance.getEntriesByType("navigation").some((entry) => (entry as PerformanceNavigationTiming).domContentLoadedEventStart === 0)) document.addEventListener("DOMContentLoaded", report);
      else report();
    }
  }

  #stop(): void {
    this.#content?.stop();
    this.#share?.release();
    this.#content = this.#share = undefined;
    this.#root.replaceChildren();
  }
}
