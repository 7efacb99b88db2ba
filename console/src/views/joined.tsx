// The text of one attempt in a list of statuses.
//
// A page may begin in the middle of a part, a record or an escape code, and retention may have
// dropped deltas. So the text comes from the run, and only later deltas are added to it. The run
// does not keep an earlier attempt's text, which is joined from the deltas alone.

import type { VNode } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { path, toApiError } from "../api/client.ts";
import { isTemporary, refreshMillis } from "../api/hooks.ts";
import type { Run } from "../api/types.ts";
import { useSession } from "../session.ts";
import { applyDeltas, type Joined } from "../text/deltas.ts";
import { RunText } from "../ui/text.tsx";

const shownLines = 12;

interface Props {
  readonly conversation: string;
  readonly joined: Joined;
  /** A filter may have left out deltas between these. */
  readonly filtered: boolean;
  /** Called if the run turns out to be beyond its first attempt. */
  readonly onRestarted: (run: string) => void;
}

export function JoinedText({ conversation, joined: { run: id, attempt, canReplace, deltas }, filtered, onRestarted }: Props): VNode {
  const { api } = useSession();
  const boxRef = useRef<HTMLDivElement>(null);
  // While this stays the same, no delta is missing between the loaded run and the list.
  const anchor = deltas.at(filtered ? 0 : -1)?.seq;
  const [loaded, setLoaded] = useState<{ anchor: number | undefined; run: Run | undefined }>();
  useEffect(() => {
    const request = new AbortController();
    let retry: number | undefined;
    const load = async (): Promise<void> => {
      let run: Run | undefined;
      try {
        run = await api.get<Run>(path`/conversations/${conversation}/runs/${id}`, request.signal);
      } catch (thrown) { // The note below explains what is shown instead.
        if (!request.signal.aborted && isTemporary(toApiError(thrown))) retry = setTimeout(() => void load(), refreshMillis);
      }
      if (request.signal.aborted) return;
      if ((run?.attempt ?? 1) > 1) onRestarted(id);
      setLoaded({ anchor, run });
    };
    // A run may have megabytes of text, so it is loaded only when its row comes into view.
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return;
      observer.disconnect();
      void load();
    }, { rootMargin: "100%" });
    if (boxRef.current) observer.observe(boxRef.current);
    return () => {
      observer.disconnect();
      request.abort();
      clearTimeout(retry);
    };
  }, [api, conversation, id, anchor, onRestarted]);

  const run = loaded?.run;
  const isWhole = run !== undefined && (run.attempt ?? 1) === attempt && Date.parse(run.started_at) <= Date.parse(deltas[0].time);
  const continues = loaded?.anchor === anchor;
  const parts = useMemo(() => {
    const replaces = canReplace || run?.replace === true;
    if (!isWhole) return applyDeltas({}, deltas, replaces, filtered ? " … " : "");
    return applyDeltas(run.parts ?? {}, continues ? deltas.filter(({ seq }) => seq > (run.up_to_seq ?? 0)) : [], replaces);
  }, [isWhole, run, continues, canReplace, deltas, filtered]);
  return (
    <div ref={boxRef} class="joined" aria-busy={!loaded}>
      <RunText parts={parts} lines={shownLines} />
      {loaded && !isWhole && <p class="hint">{(run?.attempt ?? 1) > attempt ? "A later attempt has taken over." : "The run’s text is not available."} This joins only the deltas on this page.</p>}
    </div>
  );
}
