// Says why an element shows nothing, or nothing current.

import { ConnectionError, type StatuswireError, UnavailableError } from "../errors.ts";
import { isNotFound } from "../runs/requests.ts";
import type { Connection } from "../stores/connection.ts";
import type { Standing } from "../stores/following.ts";
import { make, makeButton, setNames, setText } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { sentence } from "./words.ts";

export interface Notice {
  /** `missing`: there is no run to show. `problem`: it needs a person. `temporary`: it may pass. */
  readonly kind: "loading" | "missing" | "temporary" | "problem";
  readonly text: string;
  readonly error?: Error | undefined;
}

export interface Situation {
  readonly connection: Connection;
  readonly wasConnected: boolean;
  /** The address that the page's Content-Security-Policy has blocked. */
  readonly blocked: string | undefined;
  readonly standing: Standing;
  /** The attribute `run`. */
  readonly run: string | undefined;
  readonly content: "loading" | "empty" | "shown";
}

export function noticeOf(situation: Situation, labels: Labels): Notice | undefined {
  const { connection, wasConnected, blocked, standing, run, content } = situation;
  const error = connection.reason;
  // A user needs no details of an interruption, but a developer needs those of a first failure.
  const interrupted: Notice = { kind: "temporary", text: labels.reconnecting };
  if (connection.state === "refused" || connection.state === "closed") {
    return { kind: "problem", text: error ? causeOf(error, labels) : labels.disconnected, error };
  }
  if (connection.state !== "connected" && (error || wasConnected)) {
    if (blocked !== undefined && !wasConnected) {
      return {
        kind: "problem",
        text: `This page's Content-Security-Policy blocks ${blocked}: add it to connect-src.`,
        error,
      };
    }
    if (!error || (wasConnected && isInterruption(error))) return interrupted;
    return { kind: "temporary", text: `${labels.reconnecting} ${causeOf(error, labels)}`, error };
  }
  const { state, reason } = standing;
  if (isNotFound(reason)) return { kind: "missing", text: fill(labels.notFound, { run: run ?? "" }) };
  if (content === "shown" && state !== "ended" && isInterruption(reason)) return interrupted;
  if (reason) {
    return { kind: state === "ended" ? "problem" : "temporary", text: sentence(reason.message), error: reason };
  }
  if (content === "shown") return undefined;
  return content === "empty" ? { kind: "missing", text: labels.noRuns } : { kind: "loading", text: labels.loading };
}

const isInterruption = (error: unknown): boolean =>
  error instanceof ConnectionError || error instanceof UnavailableError;

function causeOf({ kind, message }: StatuswireError, labels: Labels): string {
  if (kind === "origin_not_allowed") {
    return `The Statuswire server does not allow this origin: add "${location.origin}" to its allowed_origins.`;
  }
  return kind === "logged_out" ? labels.signedOut : sentence(message);
}

export class NoticeView {
  readonly element: HTMLElement;
  readonly #text = make("bdi", "");
  readonly #retry: HTMLElement;

  constructor(retryLabel: string, retry: () => void) {
    this.#text.setAttribute("role", "status");
    this.#retry = makeButton("button retry", retryLabel, retry);
    this.element = make("div", "notice", this.#text, this.#retry);
  }

  draw(notice: Notice | undefined, canRetry: boolean): void {
    this.element.hidden = !notice;
    this.#retry.hidden = !canRetry;
    setNames(this.element, `notice ${notice?.kind ?? ""}`);
    setText(this.#text, notice?.text ?? "");
  }
}
