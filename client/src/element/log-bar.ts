// A log's controls and line numbers. This module is loaded with the first log, and loads log-tools.ts when they are
// used. A page that was opened before an upgrade loads both too, so their interfaces must stay compatible.

import type { Run, shownAttempt } from "../runs/run.ts";
import type { keepKeys, make, makeButton } from "./dom.ts";
import type { fill, Labels } from "./labels.ts";
import { lineUrl, linkTo } from "./line-link.ts";
import type { Log, LogTools } from "./log-tools.ts";

/** The element's own functions. An import would divide the server's script into two files. */
export interface Kit {
  readonly make: typeof make;
  readonly makeButton: typeof makeButton;
  readonly keepKeys: typeof keepKeys;
  readonly fill: typeof fill;
  readonly shownAttempt: typeof shownAttempt;
  readonly opensAtError?: boolean | undefined;
}

export class LogBar {
  tools: LogTools | undefined;
  readonly #log: Log;
  readonly #labels: Labels;
  readonly #kit: Kit;
  readonly #field: HTMLInputElement;
  readonly #note: HTMLElement;
  readonly #errors: HTMLElement;
  readonly #numbers: HTMLElement;
  #run: Run;
  /** The fragment that was last looked at. */
  #hash = "";
  #hasFailed = false;

  constructor(log: Log, run: Run, labels: Labels, kit: Kit) {
    this.#kit = kit;
    this.#log = log;
    this.#run = run;
    this.#labels = labels;
    this.#note = kit.make("span", "note");
    this.#field = kit.make("input", "input search");
    const field = this.#field;
    field.type = "search";
    field.placeholder = labels.search;
    field.setAttribute("aria-label", labels.search);
    field.addEventListener("input", () => this.#use((tools) => tools.search()));
    kit.keepKeys(field);
    this.#note.setAttribute("aria-live", "polite");
    const button = (label: string, action: (tools: LogTools) => void): HTMLElement =>
      kit.makeButton("button tool", label, () => this.#use(action));
    this.#errors = button(labels.findErrors, (tools) => tools.findErrors());
    this.#numbers = button(labels.lineNumbers, () => log.box.focus({ preventScroll: true }));
    const download = button(labels.download, (tools) => tools.download(run.id));
    log.controls.append(field, this.#note, this.#errors, this.#numbers, download);
    log.box.addEventListener("click", (event) => {
      const { line } = (event.target as HTMLElement).dataset;
      if (line) this.#select(event, +line);
    });
  }

  draw(run: Run, isWhole: boolean): void {
    this.#run = run;
    this.#errors.hidden = run.state !== "failed" && run.error === undefined;
    this.#numbers.hidden = isWhole;
    this.#noteFailure(run);
    if (this.#hash === location.hash) return;
    this.#hash = location.hash;
    const link = linkTo(run.id, this.#log.name);
    if (link) this.#use((tools) => tools.open(link, this.#kit.shownAttempt(run)));
  }

  readonly url = (): string => lineUrl(this.#run, this.#log.name, this.#kit.shownAttempt(this.#run));

  /** A row's number, which is not copied or read out with the text. The search has its link for the keyboard. */
  number(row: Element, line: number, url: string): Element {
    const number = row.querySelector("a") ?? this.#kit.make("a", "line-number");
    number.dataset.line = `${line}`;
    number.tabIndex = -1;
    number.setAttribute("aria-hidden", "true");
    if (url) number.href = url + line;
    return number;
  }

  /** A link to a line comes before the first error. */
  #noteFailure(run: Run): void {
    const isNew = run.state === "failed" && !this.#hasFailed;
    this.#hasFailed = run.state === "failed";
    if (isNew && this.#kit.opensAtError && !linkTo(run.id, this.#log.name)) this.#use((tools) => tools.openAtError());
  }

  /** Puts a line into the page's address, without the navigation that a page may react to. */
  readonly #select = (event: MouseEvent, line: number): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || !this.url()) return;
    event.preventDefault();
    history.replaceState(history.state, "", this.url() + line);
    this.#hash = location.hash;
    this.#use((tools) => tools.select(line));
  };

  #use(action: (tools: LogTools) => void): void {
    const labels = this.#labels;
    const note = this.#note;
    if (!this.tools) note.textContent = labels.loading;
    Promise.all([import("./log-tools.ts"), this.#log.whole()]).then(
      ([loaded]) => {
        const controls = { ...this.#kit, field: this.#field, note, labels, url: this.url, select: this.#select };
        this.tools ??= new loaded.LogTools(this.#log, controls);
        return action(this.tools);
      },
      () => (note.textContent = labels.toolsMissing),
    );
  }
}
