// Plays a conversation's turns as one AG-UI stream: what is stored, and then the open turn until it is over.

import type { BaseEvent } from "@ag-ui/client";
import { Observable } from "rxjs";
import { ClosedError } from "../errors.ts";
import { entryOf, type Run } from "../runs/run.ts";
import type { TurnFollower, TurnsView } from "../turns/follower.ts";
import { chatPart, inputOf } from "../turns/turn.ts";
import { type AgentEvent, isPrompt, listOf } from "./format.ts";
import { isWithdrawn } from "./interrupts.ts";
import { EventReader, isOver } from "./reader.ts";

/**
 * How many turns are loaded.
 * The newest has the whole thread, except for activity messages, which pages do not send back.
 */
export const defaultTurns = { limit: 10, maxLength: 4 * 2 ** 20 };

export interface PlaybackOptions {
  /** The turn that the viewer asked for. It already has everything before that. Default: the whole thread. */
  readonly own?: string | undefined;
  /** The viewer's messages. Its prompts are not stored, so they are added to each snapshot. */
  readonly messages?: readonly { readonly role: string }[] | undefined;
  /** Called with each view that has been played. */
  readonly onPlayed?: (turn: Run, view: TurnsView) => void;
}

const resetMetadata = { statuswire: { reset: true }, "@ag-ui/client": { authoritativeActivityTypes: null } };

/** Whether the viewer must drop its messages first: a snapshot alone neither reorders them nor removes reasoning. */
export const isReset = ({ metadata }: BaseEvent): boolean => metadata?.statuswire?.reset === true;

/** An earlier turn, all at once. */
function past(turn: Run): AgentEvent[] {
  const reader = new EventReader(turn);
  return [...reader.begin(turn), ...reader.read(turn), ...reader.end(turn, { isPast: true })];
}

/** The events of the earlier turns that have something which this one's input lacks. */
function before(turn: Run, { turns }: TurnsView): AgentEvent[] {
  const earlier = turns
    .slice(
      0,
      turns.findIndex(({ id }) => id === turn.id),
    )
    .filter((run) => inputOf(run) !== undefined);
  const base = inputOf(turn) === undefined ? earlier.at(-1) : undefined;
  return earlier
    .filter((run) => run === base || Object.values(run.parts).some((text) => text.includes('"ACTIVITY_SNAPSHOT"')))
    .flatMap(past);
}

function withReset(events: AgentEvent[]): AgentEvent[] {
  const first = events.find(({ type }) => type === "MESSAGES_SNAPSHOT");
  return events.map((event) => (event === first ? { ...event, metadata: resetMetadata } : event));
}

class Playback {
  readonly #options: PlaybackOptions;
  #playing: { readonly turn: Run; readonly reader: EventReader } | undefined;
  isDone = false;

  constructor(options: PlaybackOptions) {
    this.#options = options;
  }

  /** The events that a view adds. */
  next(view: TurnsView): AgentEvent[] {
    const { own, onPlayed } = this.#options;
    const wanted = this.#playing?.turn.id ?? own;
    const turn = view.turns.findLast(({ id }) => id === (wanted ?? id));
    if (turn === undefined && wanted !== undefined) throw new Error(`the run ${wanted} is no stored AG-UI turn`);
    this.isDone = turn === undefined;
    if (turn === undefined) return [];
    const events: AgentEvent[] = [];
    let playing = this.#playing;
    if (playing?.turn.attempt !== turn.attempt) {
      if (!isOver(turn) && inputOf(turn) === undefined && !entryOf(turn.parts, chatPart)) return [];
      // A retry has made the earlier attempt void, so the thread starts over.
      const ended = playing?.reader.end(playing.turn, { isPast: true }) ?? [];
      const reader = new EventReader(turn);
      const first =
        own !== undefined && playing === undefined
          ? reader.begin(turn)
          : withReset([...before(turn, view), ...reader.begin(turn)]);
      events.push(...ended, ...first);
      this.#playing = playing = { turn, reader };
    }
    this.isDone = isOver(turn);
    onPlayed?.(turn, view);
    const read = playing.reader.read(turn);
    return [
      ...events,
      ...read,
      ...(this.isDone ? playing.reader.end(turn, { isWithdrawn: turn === view.newest && isWithdrawn(view) }) : []),
    ];
  }
}

/** Unsubscribing cancels nothing. */
export function play(turns: TurnFollower, options: PlaybackOptions): Observable<BaseEvent> {
  const prompts = options.messages?.filter(isPrompt) ?? [];
  const withPrompts = (event: AgentEvent): AgentEvent =>
    event.type === "MESSAGES_SNAPSHOT" ? { ...event, messages: [...prompts, ...listOf(event.messages)] } : event;
  return new Observable<BaseEvent>((viewer) => {
    const playback = new Playback(options);
    const take = (): void => {
      const { view } = turns;
      if (viewer.closed || view.isLoading) return;
      try {
        if (view.state === "ended") throw view.reason ?? new ClosedError("the client was closed");
        for (const event of playback.next(view)) viewer.next(withPrompts(event) as BaseEvent);
        if (playback.isDone) viewer.complete();
      } catch (error) {
        viewer.error(error);
      }
    };
    const leave = turns.listen(take);
    take();
    return leave;
  });
}
