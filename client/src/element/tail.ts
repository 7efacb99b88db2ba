// Follows a run, and gets the end of its text first.

import { RunFollower, type RunView } from "../runs/follower.ts";
import type { Snapshot } from "../runs/requests.ts";
import { entryOf, mapValues, type Run } from "../runs/run.ts";
import { followedBy } from "../stores/runs.ts";
import type { Store } from "../stores/store.ts";
import type { Scene } from "./scene.ts";

export interface TailView extends RunView {
  /** What to draw while the whole text is loaded. It has nothing that would cause an event. */
  readonly preview?: Run | undefined;
  /** Loads the text that `run.omitted` counts. */
  readonly loadEarlier?: () => void;
}

/** The beginning of a text that has so many bytes in UTF-8. */
export const firstBytes = (text: string, bytes = 0): string =>
  text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(bytes)).read);

class TailFollower extends RunFollower {
  /** Whether earlier text waits for `loadEarlier`. */
  isOnDemand = false;
  #preview: Run | undefined;
  #isLoadingEarlier = false;

  override get view(): TailView {
    return { ...super.view, preview: this.#preview, loadEarlier: () => void this.#loadEarlier() };
  }

  protected override forget(): void {
    this.#preview = undefined;
    super.forget();
  }

  /** After a gap it gets everything, because a new tail may lack what the user is reading. */
  protected override async fetch(signal: AbortSignal): Promise<Snapshot> {
    if (this.view.run) return super.fetch(signal);
    const tail = await super.fetch(signal, "tail");
    const { run } = tail;
    if (!run.omitted || this.isOnDemand) return tail;
    this.#preview = { ...run, questions: {}, cancelable: false };
    this.changed();
    return super.fetch(signal).finally(() => (this.#preview = undefined));
  }

  /** The run stays live meanwhile. */
  async #loadEarlier(): Promise<void> {
    if (this.#isLoadingEarlier || this.#preview) return;
    const { signal } = this.session;
    this.#isLoadingEarlier = true;
    const whole = await this.persist(() => super.fetch(signal), signal).then(
      ({ run }) => run,
      () => undefined,
    );
    this.#isLoadingEarlier = false;
    if (signal.aborted || !this.view.run?.omitted) return;
    const { omitted, ...run } = this.view.run;
    // The load reports an error that lasts.
    if (whole?.attempt !== run.attempt || +whole.startedAt !== +run.startedAt) return this.onGap();
    this.amend({
      ...run,
      parts: mapValues(
        run.parts,
        (text, part) => firstBytes(entryOf(whole.parts, part) ?? "", entryOf(omitted, part)) + text,
      ),
    });
  }
}

export const tailOf = ({ site, conversation, isTail }: Scene, id: string): Store<TailView> =>
  site.shared(["tail", conversation, id, isTail], () =>
    followedBy(site, conversation, (changed) =>
      Object.assign(new TailFollower(site, conversation, id, changed), { isOnDemand: isTail }),
    ),
  );
