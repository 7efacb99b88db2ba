"use client";
// What the entry points for React share.

import { createContext, useContext, useSyncExternalStore } from "react";
import type { Site } from "../stores/site.ts";
import type { Store } from "../stores/store.ts";

export const Context = createContext<Site | undefined>(undefined);

export const useStore = <T>(store: Store<T>): T =>
  useSyncExternalStore(store.subscribe, store.get, () => store.initial);

export function useSite(): Site {
  const site = useContext(Context);
  if (site === undefined) throw new Error("no StatuswireProvider above this component: wrap your application in one");
  return site;
}
