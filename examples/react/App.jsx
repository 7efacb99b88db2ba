import { useState } from "react";
import { StatuswireProvider, useConnection, useConversations, usePresence, useProgress, useStatuses } from "@statuswire/client/react";
import { getToken } from "./token.js";

export const App = () => <StatuswireProvider servers="/ws" token={getToken}><Page /></StatuswireProvider>;

function Page() {
  const [open, setOpen] = useState("demo");
  const { conversations, reason } = useConversations();
  return (
    <>
      <nav aria-label="Conversations">
        {conversations.map(({ id, title, preview, runs }) => (
          <button key={id} aria-current={id === open} onClick={() => setOpen(id)}>
            <b>{title ?? id}</b> {runs[0] && <mark>{runs[0].state}</mark>} {preview}
          </button>
        ))}
        {reason?.message}
      </nav>
      <section><Timeline key={open} conversation={open} /></section>
    </>
  );
}

function Timeline({ conversation }) {
  const [category, setCategory] = useState("");
  const { statuses, reason, hasOlder, loadOlder } = useStatuses(conversation, { categories: category ? [category] : undefined, deltas: false, persist: true });
  const progress = useProgress(conversation);
  const { members } = usePresence(conversation);
  const connection = useConnection();
  return (
    <>
      <p role="status">{connection.state} {(connection.reason ?? reason)?.message}</p>
      <p>Here: {members.map(({ user }) => user).join(", ")}</p>
      {progress && <progress value={progress.step} max={progress.total} />}
      <select aria-label="Show" value={category} onChange={(event) => setCategory(event.target.value)}>
        {["", "engine", "tool", "workflow", "progress", "error", "info"].map((name) => <option key={name} value={name}>{name || "all"}</option>)}
      </select>
      {hasOlder && <button onClick={loadOlder}>Load older</button>}
      <ol>{statuses.map(({ sequence, category, text }) => <li key={sequence}>{category}: {text}</li>)}</ol>
    </>
  );
}
