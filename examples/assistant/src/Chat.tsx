import { type FormEvent, Fragment, useState } from "react";
import type { Message } from "./api.ts";
import { useCaseChat } from "./statuswire.tsx";
import { SteadyButton } from "./SteadyButton.tsx";

type Part = Message["parts"][number];
type Decide = (decision: { id: string; approved: boolean }) => unknown;

const suggestions = ["Where is order 1042?", "Refund order 1042", "Audit order 1042"];
const textOf = ({ parts }: Message) => parts.map((part) => (part.type === "text" ? part.text : "")).join("");

export function Chat({ id, user }: { id: string; user: string }) {
  const { messages, status, error, isLoading, unsent, sendMessage, stop, clearError, addToolApprovalResponse } = useCaseChat(id);
  const [draft, setDraft] = useState<string>();
  const text = draft ?? (unsent ? textOf(unsent) : "");
  const isBusy = status === "submitted" || status === "streaming";
  const send = (message: string) => {
    setDraft(undefined);
    void sendMessage({ text: message, metadata: { author: user } });
  };
  const submit = (event: FormEvent) => {
    event.preventDefault();
    if (text.trim() !== "") send(text);
  };
  return (
    <>
      <div className="scroll" tabIndex={0} role="log" aria-label="Messages" aria-busy={isLoading || isBusy}>
        <ol className="messages">
          {messages.map((message) => (
            <li key={message.id} className={message.role}>
              <span className="author">{message.role === "user" ? message.metadata?.author : "Assistant"}</span>
              {[...message.parts.entries()].map(([position, part]) => <MessagePart key={position} part={part} decide={addToolApprovalResponse} />)}
              {message.metadata?.incomplete && <span className="badge">Incomplete answer</span>}
            </li>
          ))}
        </ol>
      </div>
      {messages.length === 0 && !isLoading && <div className="suggestions">{suggestions.map((one) => <button key={one} onClick={() => send(one)}>{one}</button>)}</div>}
      {error && <p role="alert" className="error">{error.message} <button onClick={clearError}>Dismiss</button></p>}
      <form onSubmit={submit}>
        <input aria-label="Message" placeholder="Ask about an order" value={text} onChange={(event) => setDraft(event.target.value)} />
        {isBusy && <SteadyButton key={messages.findLast(({ role }) => role === "user")?.id} onClick={stop}>Stop</SteadyButton>}
        <button className="primary">Send</button>
      </form>
    </>
  );
}

const outcomes: Record<string, string> = { "approval-responded": "Pending", "output-available": "Refunded", "output-denied": "Not refunded", "output-error": "Interrupted" };

function MessagePart({ part, decide }: { part: Part; decide: Decide }) {
  if (part.type === "text") return <p>{part.text}</p>;
  if (part.type !== "tool-refund") return null;
  return (
    <div className="tool" data-call={part.toolCallId} data-state={part.state}>
      <span><b>Refund €{part.input?.amount?.toFixed(2)}</b>Order {part.input?.order}</span>
      {part.state === "approval-requested" ? (
        <Fragment key={part.approval.id}>
          <SteadyButton onClick={() => decide({ id: part.approval.id, approved: false })}>Deny</SteadyButton>
          <SteadyButton className="primary" onClick={() => decide({ id: part.approval.id, approved: true })}>Approve</SteadyButton>
        </Fragment>
      ) : <span className="badge">{outcomes[part.state] ?? "Preparing"}</span>}
    </div>
  );
}
