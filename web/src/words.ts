// What is wrong, and what a person can do, in words. Pure.

import { sentence } from "../../client/src/element/words.ts";
import type { Link, Reason, Trouble } from "./model.ts";

export { sentence };

export interface Words {
  /** What is so. */
  readonly title: string;
  /** What that means, and what helps. */
  readonly text: string;
  /** What somebody can do about it on this page. */
  readonly action?: Action;
}

export type Action = "connect" | "token" | "conversation" | "watch";

const goesOn = "Nothing is lost: this page will catch up automatically.";

/** Why there is no connection; null while there is one, or none is wanted. */
export function linkWords({ state, reason }: Link, origin: string): Words | null {
  switch (state) {
    case "idle":
    case "connected":
    case "closed":
      return null;
    case "checking":
      return { title: "Checking the connection", text: "This page was suspended or the network changed. Waiting for the server to respond." };
    case "offline":
      return { title: "This device is offline", text: goesOn };
    case "refused":
      return refusedWords(reason, origin);
    case "connecting":
    case "reconnecting":
      return reason === undefined ? null : awayWords(reason);
  }
}

function awayWords(reason: Reason): Words {
  // A server that says when to come again is not asked before.
  const again = reason.retryAfterMillis === undefined ? { action: "connect" as const } : {};
  switch (reason.kind) {
    case "server_stopping":
      return { title: "The server is restarting", text: goesOn, ...again };
    case "connection_lost":
    case "connect_failed":
    case "no_answer":
    case "timeout":
    case "token_unavailable":
      return { title: "The server is not responding", text: goesOn, ...again };
    case "websocket_blocked":
      return { title: "Live connections are blocked", text: "The server is reachable, but a proxy or firewall blocks WebSockets. Contact your network administrator.", ...again };
    case "limited":
      return reason.limit === "connections_per_user"
        ? { title: "Too many tabs are open", text: "Close one of your other tabs and this one will connect automatically.", ...again }
        : { title: "Too many connections", text: sentence(reason.message), ...again };
    default:
      return { title: "Not connected at the moment", text: sentence(reason.message), ...again };
  }
}

function refusedWords(reason: Reason | undefined, origin: string): Words {
  switch (reason?.kind) {
    case "origin_not_allowed":
      return {
        title: "The server does not allow connections from this origin",
        text: `Ask the operator to add ${origin} to allowed_origins, or to forward the Host header in the proxy and list the proxy in trusted_proxies.`,
        action: "connect",
      };
    case "token_expired":
      return { title: "Your token has expired", text: "Get a new token from your application and enter it here.", action: "token" };
    case "user_blocked":
      return { title: "You are blocked", text: sentence(reason.message) };
    case "logged_out":
      return { title: "The demo has ended", text: "This server no longer issues demo tokens. Enter your own token.", action: "token" };
    case "bad_request":
      return { title: "This page cannot connect", text: sentence(reason.message) };
    default:
      return { title: "The token was rejected", text: sentence(reason?.message ?? "the server gave no reason"), action: "token" };
  }
}

/** Why a conversation is not followed. */
export function troubleWords({ reason, isFinal }: Trouble, conversation: string): Words {
  if (!isFinal) return passingWords(reason);
  switch (reason.kind) {
    case "not_theirs":
      return { title: `“${conversation}” was not found, or you do not have access`, text: "Check the id, or ask its owner to add you.", action: "conversation" };
    case "access_ended":
      return { title: `You no longer have access to “${conversation}”`, text: "It was deleted, or you were removed from it.", action: "conversation" };
    default:
      return { title: `Cannot watch “${conversation}”`, text: sentence(reason.message), action: "watch" };
  }
}

function passingWords(reason: Reason): Words {
  return reason.limit === "subscription_changes" || reason.limit === "grant_changes"
    ? { title: "Too many changes within a minute", text: "The limit applies to all your tabs together. Updates will resume automatically." }
    : { title: "Temporarily unavailable", text: sentence(reason.message) };
}
