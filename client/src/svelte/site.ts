// What the entry points for Svelte share.

import { getContext } from "svelte";
import type { Site } from "../stores/site.ts";
import type { Store } from "../stores/store.ts";

/** As `svelte/store` has it. */
export interface Readable<T> {
  subscribe(run: (value: T) => void): () => void;
}

export const key = Symbol("statuswire");

/** The store of the current site, and of the next one when the client changes. */
export function useStore<T>(storeOf: (site: Site) => Store<T>): Readable<T> {
  const sites = useSites();
  let made: { readonly site: Site; readonly store: Readable<T> } | undefined;
  return {
    subscribe(run) {
      let stop: (() => void) | undefined;
      const stopSites = sites.subscribe((site) => {
        stop?.();
        // oxlint-disable-next-line react/immutability -- this is Svelte, not a React hook
        if (made?.site !== site) made = { site, store: readable(storeOf(site)) };
        stop = made.store.subscribe(run);
      });
      return () => {
        stopSites();
        stop?.();
      };
    },
  };
}

const readable = <T>(store: Store<T>): Readable<T> => ({
  subscribe(run) {
    if (typeof document === "undefined") {
      run(store.initial);
      return () => {};
    }
    const stop = store.subscribe(() => run(store.get()));
    run(store.get());
    return stop;
  },
});

function useSites(): Readable<Site> {
  const sites = getContext<Readable<Site> | undefined>(key);
  if (sites === undefined) throw new Error("no component above this one has called setStatuswire({ servers, token })");
  return sites;
}
