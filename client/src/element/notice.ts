// Says why an element shows nothing, or nothing current.

import { AuthenticationError, ConnectionError, LimitError, StatuswireError, UnavailableError } from "../errors.ts";
import { isNotFound } from "../runs/requests.ts";
import type { Connection } from "../stores/connection.ts";
import type { Standing } from "../stores/following.ts";
import { make, makeButton, setNames, setText } from "./dom.ts";
import { fill, type Labels } from "./labels.ts";
import { TokenUrlError } from "./token-url.ts";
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
    return { kind: "problem", text: error ? textOf(error, labels) : labels.disconnected, error };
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
    return reconnectingNotice(error, labels);
  }
  const { state, reason } = standing;
  if (isNotFound(reason)) return { kind: "missing", text: fill(labels.notFound, { run: run ?? "" }) };
  if (content === "shown" && state !== "ended" && isInterruption(reason)) return interrupted;
  if (reason) {
    return { kind: state === "ended" ? "problem" : "temporary", text: textOf(reason, labels), error: reason };
  }
  if (content === "shown") return undefined;
  return content === "empty" ? { kind: "missing", text: labels.noRuns } : { kind: "loading", text: labels.loading };
}

export const isInterruption = (error: unknown): boolean =>
  error instanceof ConnectionError || error instanceof UnavailableError;

export function reconnectingNotice(error: Error, labels: Labels): Notice {
  const label = labelOf(error);
  // The user has nothing to do while it tries again, so only a limit or a developer's mistake adds a sentence.
  const isExplained = label === undefined || label === "limitReached";
  const text = isExplained ? `${labels.reconnecting} ${textOf(error, labels)}` : labels.reconnecting;
  return { kind: "temporary", text, error };
}

/** What the page's user reads about an error. The developer gets the error itself, with `statuswire-error`. */
export function textOf(error: Error, labels: Labels): string {
  const label = labelOf(error);
  if (label) return labels[label];
  if ((error as StatuswireError).kind !== "origin_not_allowed") return sentence(error.message);
  return `The Statuswire server does not allow this origin: add "${location.origin}" to its allowed_origins.`;
}

const labelsByKind: Partial<Record<StatuswireError["kind"], keyof Labels>> = {
  logged_out: "signedOut",
  no_token: "signedOut",
  token_expired: "sessionEnded",
  token_revoked: "sessionEnded",
  user_blocked: "userBlocked",
  not_theirs: "noAccess",
  access_ended: "accessEnded",
  refused: "rejected",
  not_served: "rejected",
  connection_lost: "disconnected",
};

/** Undefined for the page's own errors, and for mistakes in its set-up. */
function labelOf(error: Error): keyof Labels | undefined {
  const route = error.cause instanceof TokenUrlError ? error.cause : error;
  if (route instanceof TokenUrlError) return route.isTemporary ? "unavailable" : undefined;
  if (!(error instanceof StatuswireError)) return undefined;
  if (error instanceof LimitError) return "limitReached";
  if (error instanceof UnavailableError) return "unavailable";
  return labelsByKind[error.kind] ?? (error instanceof AuthenticationError ? "signInFailed" : undefined);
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
