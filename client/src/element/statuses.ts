// A run's statuses in order: the last few, and more on request.

import { hasEnded, type RunSummary } from "../runs/run.ts";
import type { Status } from "../status.ts";
import { arrange, keepingFocus, make, makeButton } from "./dom.ts";
import type { Scene, View } from "./scene.ts";
import { StatusReader } from "./status-reader.ts";
import { timeOf } from "./times.ts";
import { shorten } from "./words.ts";

const shownAtFirst = 8;
const maxKept = 200;

export class StatusList implements View {
  readonly element = make("div", "statuses");
  readonly #scene: Scene;
  readonly #list = make("ol", "status-list");
  readonly #earlier: HTMLElement;
  readonly #missing: HTMLElement;
  /** By sequence. */
  #rows = new Map<number, HTMLElement>();
  #shown = shownAtFirst;
  #run: RunSummary | undefined;
  #reader: StatusReader | undefined;
  #isLoaded = false;
  #isComplete = true;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#missing = make("bdi", "note", scene.labels.statusesMissing);
    this.#earlier = makeButton("earlier-statuses", scene.labels.showEarlierStatuses, () => {
      this.#shown = maxKept;
      keepingFocus(this.element, this.#list, () => this.#draw());
    });
    this.#list.tabIndex = -1;
  }

  follow(run: RunSummary): void {
    const before = this.#run?.startedAt.getTime() === run.startedAt.getTime() ? this.#run : undefined;
    const isEnded = hasEnded(run.state);
    if (before && (isEnded ? before.rev === run.rev : !hasEnded(before.state))) return;
    // The end may overtake the last statuses, so the history is read once more. The others have arrived live.
    const hasSeenAll = before && !hasEnded(before.state) && this.#isLoaded;
    if (!before) [this.#rows, this.#isComplete] = [new Map(), true];
    [this.#run, this.#isLoaded] = [run, false];
    this.#reader?.stop();
    this.#reader = new StatusReader(this.#scene.site, run, {
      add: (status) => this.#add(status),
      loaded: (isComplete) => {
        this.#isLoaded = true;
        if (!isComplete && !hasSeenAll) this.#isComplete = false;
        this.#draw();
      },
    });
    this.#reader.start();
  }

  stop(): void {
    this.#reader?.stop();
    clearTimeout(this.#timer);
    this.#run = this.#timer = undefined;
    this.element.replaceChildren();
  }

  #add({ sequence, category, text, timestamp }: Status): void {
    if (this.#rows.has(sequence)) return;
    const { labels, locale } = this.#scene;
    const name =
      { engine: labels.engineStatus, tool: labels.toolStatus, error: labels.errorStatus }[category] ??
      labels.infoStatus;
    this.#rows.set(
      sequence,
      make(
        "li",
        `status status-${category}`,
        make("bdi", "category", name),
        make("bdi", "", shorten(text, 1_000)),
        make("bdi", "status-time", timeOf(timestamp, locale, "clock")),
      ),
    );
    this.#timer ??= setTimeout(() => this.#draw(), 16);
  }

  #draw(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#rows.size > maxKept) this.#isComplete = false;
    this.#rows = new Map([...this.#rows].toSorted(([a], [b]) => a - b).slice(-maxKept));
    arrange(this.#list, [...this.#rows.values()].slice(-this.#shown));
    const { size } = this.#rows;
    arrange(
      this.element,
      [!this.#isComplete && this.#missing, size > this.#shown && this.#earlier, size > 0 && this.#list].filter(
        (child) => child !== false,
      ),
    );
  }
}
