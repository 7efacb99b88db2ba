// Who connects, and to which conversation. The demo's users stand beside the free
// token field where there is a demo.

import type { Watched } from "../address.ts";
import type { DemoUser } from "../demo.ts";
import { isFollowed, type Model } from "../model.ts";
import { find, make, setText } from "./dom.ts";

/** What to watch, and as whom: one of the demo's users, or else by a token. */
export interface Wish extends Watched {
  readonly token: string;
}

export interface FormActions {
  readonly onWatch: (wish: Wish) => void;
  readonly onDisconnect: () => void;
}

export interface FormView {
  readonly draw: (model: Model) => void;
  /** Offers the demo's users. */
  readonly offer: (users: readonly DemoUser[]) => void;
  /** Fills it in; what is not said is chosen. Answers whether nothing is missing. */
  readonly fill: (watched: Watched) => boolean;
  /** As if the button had been pressed. */
  readonly submit: () => void;
  /** Asks for something else than what is there. */
  readonly ask: (what: "token" | "conversation") => void;
}

const ownToken = "";

/** `token` is one that was typed before. */
export function makeFormView({ onWatch, onDisconnect }: FormActions, typed: string): FormView {
  const form = find("form", HTMLFormElement);
  const user = find("user", HTMLSelectElement);
  const token = find("token", HTMLInputElement);
  const conversation = find("conversation", HTMLInputElement);
  const error = find("form-error", HTMLElement);
  const disconnect = find("disconnect", HTMLButtonElement);
  let users: readonly DemoUser[] = [];
  let submitted = "";
  let isLive = false;
  token.value = typed;

  const wish = (): Wish => ({ user: user.value, token: user.value === ownToken ? token.value.trim() : "", conversation: conversation.value.trim() });
  const chooseUser = (): void => {
    const demo = users.find((one) => one.user === user.value);
    find("token-field", HTMLElement).hidden = demo !== undefined;
    const options = (demo?.conversations ?? []).map((id) => Object.assign(make("option", ""), { value: id }));
    find("conversations", HTMLDataListElement).replaceChildren(...options);
    const first = demo?.conversations[0] ?? users[0]?.conversations[0];
    if (conversation.value === "" && first !== undefined) conversation.value = first;
  };
  const submit = (): void => {
    const wanted = wish();
    const complaint = complain(wanted);
    const field = needsToken(wanted) ? token : conversation;
    setText(error, complaint);
    for (const one of [token, conversation]) one.setAttribute("aria-invalid", String(complaint !== "" && one === field));
    if (complaint !== "") field.focus();
    else {
      submitted = JSON.stringify(wanted);
      onWatch(wanted);
    }
  };
  // The button stands out only while pressing it would change something.
  const drawWatch = (): void => void find("watch", HTMLButtonElement).classList.toggle("primary", !isLive || JSON.stringify(wish()) !== submitted);

  form.noValidate = true;
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    submit();
  });
  form.addEventListener("input", drawWatch);
  user.addEventListener("change", chooseUser);
  disconnect.addEventListener("click", () => {
    find("watch", HTMLButtonElement).focus(); // this one is of no use now
    onDisconnect();
  });

  return {
    draw(model) {
      const { link: { state }, conversation: watched } = model;
      isLive = isFollowed(model);
      drawWatch();
      setText(find("form-summary", HTMLElement), [user.value, watched].filter(Boolean).join(" · "));
      disconnect.disabled = state === "idle" || state === "closed" || state === "refused";
    },
    offer(offered) {
      users = offered;
      const own = Object.assign(make("option", "", "Other (enter a token)"), { value: ownToken });
      user.replaceChildren(...users.map((one) => Object.assign(make("option", "", one.user), { value: one.user })), own);
      find("user-field", HTMLElement).hidden = users.length === 0;
      chooseUser();
    },
    fill(watched) {
      const isOwn = watched.conversation !== "" && watched.user === "" && token.value !== "";
      const named = users.find((one) => one.user === watched.user) ?? users[0];
      user.value = isOwn ? ownToken : (named?.user ?? ownToken);
      conversation.value = watched.conversation;
      chooseUser();
      return complain(wish()) === "";
    },
    submit,
    ask(what) {
      find("form-card", HTMLDetailsElement).open = true;
      if (what === "token") user.value = ownToken;
      chooseUser();
      const field = what === "token" ? token : conversation;
      field.focus();
      field.select();
    },
  };
}

const needsToken = ({ user, token }: Wish): boolean => user === ownToken && token === "";

function complain(wish: Wish): string {
  if (needsToken(wish)) return "Enter a token to connect.";
  if (wish.conversation === "") return "Enter a conversation id.";
  if (!/^[A-Za-z0-9_-]{1,128}$/.test(wish.conversation)) {
    return "A conversation id has 1 to 128 characters: A-Z, a-z, 0-9, _ and -.";
  }
  return "";
}
