// The signed-in key, and what its role may do. The server enforces the rights; the console
// uses them only to leave out what would be denied.

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Client } from "./api/client.ts";
import type { Identity } from "./api/types.ts";

export interface Rights {
  /** Read statuses, sessions, keys, nodes and the audit log. */
  readonly inspect: boolean;
  /** Create and delete conversations, and change their members. */
  readonly manage: boolean;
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

export function rightsOf({ role }: Identity): Rights {
  return { inspect: role === "operator" || role === "viewer", manage: role === "operator" || role === "manager", operate: role === "operator" };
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
