// The button and the dialog with which an operator ends a run.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { path } from "../api/client.ts";
import type { Run } from "../api/types.ts";
import { useSession } from "../session.ts";
import { Confirmation, Dialog, Field, type Values } from "../ui/forms.tsx";

const endAsFailed = ["failed", "Failed: a retry can restart it"] as const;

/** The dialog is apart from the button, so that it stays open when newer runs push its row off the page. */
export function useEnding(onDone: () => void): { button: (run: Run) => VNode | false; dialog: VNode | undefined } {
  const { api, may } = useSession();
  const [chosen, choose] = useState<Run>();
  const end = async ({ conversation, id }: Run, value: Values): Promise<string> => {
    await api.send("POST", path`/conversations/${conversation}/runs/${id}/end`, { state: value("state"), reason: value("reason") });
    return `Ended the run ${id}.`;
  };
  return {
    button: (run) => may.operate && !run.ended_at && <button type="button" class="danger small" aria-label={`End run ${run.id}`} aria-haspopup="dialog" onClick={() => choose(run)}>End run</button>,
    dialog: chosen && (
      <Dialog title={`End ${chosen.id} in ${chosen.conversation}?`} onClose={() => choose(undefined)}>
        {(close) => (
          <Confirmation label="End run" look="danger" perform={(value) => end(chosen, value)} onDone={onDone} close={close}>
            <p>Its worker can no longer write to it, and its questions close. Its text and the conversation stay.</p>
            <p>Ending it as failed does not stop the work: a command under <code>statuswire exec</code> goes on.</p>
            {chosen.no_return_attempt && <p>It has passed its point of no return, so its work may be committed and it cannot end as cancelled.</p>}
            <Field name="state" label="End as" options={chosen.no_return_attempt ? [endAsFailed] : [["cancelled", "Cancelled: final"], endAsFailed]} />
            <Field name="reason" label="Reason" hint="The run’s users can see it. Optional." />
          </Confirmation>
        )}
      </Dialog>
    ),
  };
}
