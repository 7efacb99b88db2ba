// What the entry points for Vue share.

import { inject, type InjectionKey, type ShallowRef, shallowRef, watch } from "vue";
import type { Site } from "../stores/site.ts";
import type { Store } from "../stores/store.ts";

export const key: InjectionKey<ShallowRef<Site>> = Symbol("statuswire");

/** The value of a store, which may be another one later; until the component or scope ends. */
export function useStore<T>(current: () => Store<T>): Readonly<ShallowRef<T>> {
  const value = shallowRef(current().initial);
  if (typeof document === "undefined") return value;
  watch(
    current,
    (store, _, onCleanup) => {
      const update = (): void => {
        value.value = store.get();
      };
      onCleanup(store.subscribe(update));
      update();
    },
    { immediate: true },
  );
  return value;
}

export function useSite(): ShallowRef<Site> {
  const site = inject(key, undefined);
  if (site === undefined) {
    throw new Error("the Statuswire plugin is not installed: call app.use(createStatuswire({ servers, token }))");
  }
  return site;
}
