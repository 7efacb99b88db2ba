// The signed-in key, and what its role may do. The server enforces the rights; the console
// uses them only to leave out what would be denied.

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Client } from "./api/client.ts";
import type { Identity } from "./api/types.ts";

export interface Rights {
  /** Read statuses, sessions, keys, nodes and the audit log. */
  readonly inspect: boolean;
  /** Delete conversations. */
  readonly manage: boolean;
  /** Create conversations and change their members, which only the built-in directory allows. */
  readonly edit: boolean;
  /** Publish, end runs, kick, block, revoke and change keys. */
  readonly operate: boolean;
}

export interface Session {
  readonly api: Client;
  readonly key: Identity;
  readonly may: Rights;
  /** Reports the result of an action. */
  readonly notify: (text: string) => void;
}

export function rightsOf(key: Identity): Rights {
  const { role } = key;
  const manage = role === "operator" || role === "manager";
  return { inspect: role === "operator" || role === "viewer", manage, edit: manage && directoryOf(key) === "built-in", operate: role === "operator" };
}

/** What decides who has access to a conversation. */
export function directoryOf({ directory = "kv" }: Identity): "built-in" | "token" | "external" {
  if (directory === "kv") return "built-in";
  return directory === "token" ? "token" : "external";
}

export const SessionContext = createContext<Session | null>(null);

export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error("not signed in");
  return session;
}

const storageKey = "statuswire.console.token";

/** Returns the token of this tab, which lasts through a reload, or "". */
export function storedToken(): string {
  try {
    return sessionStorage.getItem(storageKey) ?? "";
  } catch {
    return "";
  }
}

export function storeToken(token: string): void {
  try {
    if (token) sessionStorage.setItem(storageKey, token);
    else sessionStorage.removeItem(storageKey);
  } catch {
    // Storage is disabled: the user signs in again after a reload.
  }
}
