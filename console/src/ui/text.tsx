// A run's text: as chat messages, terminal output or prose. None of it is parsed as markup.

import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { isTerminalOutput, spansOf } from "../../../client/src/element/terminal.ts";
import { isChatPart, readChat } from "../text/chat.ts";
import type { Parts } from "../text/deltas.ts";

const charactersPerLine = 150;

export function Terminal({ text, from = 0 }: { text: string; from?: number }): VNode {
  // Preact sets styles through the DOM, which the Content-Security-Policy allows.
  return useMemo(() => <samp>{spansOf(text, from).map((span, i) => <span key={i} style={span.style}>{span.text}</span>)}</samp>, [text, from]);
}

/** Returns the offset of a text's last lines. */
function tailOf(text: string, lines: number): number {
  const from = text.length - text.slice(-lines * charactersPerLine).split("\n").slice(-lines).join("\n").length;
  return (text.codePointAt(from - 1) ?? 0) > 0xffff ? from - 1 : from;
}

/** Shows the end of a long text, and more of it on request. */
function Tail({ text, lines, terminal = false }: { text: string; lines: number; terminal?: boolean }): VNode {
  const [shown, setShown] = useState(lines);
  const from = tailOf(text, shown);
  return (
    <>
      {from > 0 && <button type="button" class="small" onClick={() => setShown(shown * 10)}>Show earlier text</button>}
      {terminal ? <Terminal text={text} from={from} /> : <p class="prose" dir="auto">{text.slice(from)}</p>}
    </>
  );
}

/** With raw, a chat's parts are shown as they are stored. */
export function RunText({ parts, lines, raw = false }: { parts: Parts; lines: number; raw?: boolean }): VNode {
  const messages = useMemo(() => (raw ? undefined : readChat(parts)), [parts, raw]);
  return (
    <div class="run-text">
      {messages?.map(({ from, text }, i) => (
        <div key={i} class={`message ${from === "User" ? "user" : ""}`}><h3><bdi>{from}</bdi></h3>{text && <Tail text={text} lines={lines} />}</div>
      ))}
      {[...parts].filter(([name]) => !messages?.length || !isChatPart(name)).map(([name, text]) => (
        <div key={name}><h3><bdi>{name}</bdi></h3><Tail text={text} lines={lines} terminal={!raw && (name === "output" || isTerminalOutput(text))} /></div>
      ))}
    </div>
  );
}
