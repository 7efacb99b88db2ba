import { createClient } from "@statuswire/client";
import { getToken } from "./token.js";

const [line, here, bar, select, list] = ["[role=status]", "span", "progress", "select", "ol"].map((name) => document.querySelector(name));

const client = createClient({ servers: "/ws", token: getToken, onEvent: () => showConnection() });
const showConnection = () => (line.textContent = `${client.state} ${client.reason?.message ?? ""}`);
const isFilteredOut = (category) => select.value !== "" && category !== select.value;

function clear(why) {
  list.replaceChildren(why);
  bar.hidden = true;
}

function show({ category, text, metadata, append, run }) {
  if (run && metadata.run_event === "deleted") for (const item of [...list.children]) if (item.run === run) item.remove();
  if (append) return; // a piece of a run's text
  const item = Object.assign(document.createElement("li"), { textContent: `${category}: ${text}`, run });
  item.dataset.category = category;
  item.hidden = isFilteredOut(category); // setCategories takes a moment
  list.append(item);
  if (metadata.total_steps) Object.assign(bar, { hidden: false, max: metadata.total_steps, value: metadata.step });
}

const conversation = client.conversation("demo");
let after = 0;
for await (const status of conversation.history({ last: 100, deltas: false })) {
  show(status);
  after = status.sequence;
}
const statuses = await conversation.subscribe({
  from: { after, seen: {} },
  onStatus: show,
  onDeleted: () => clear("Deleted."),
  onEnd: (error) => clear(error.message), // the user may not see it any more
});
await conversation.presence({ onChange: ({ members }) => (here.textContent = members.map(({ user }) => user).join(", ")) });

select.onchange = () => {
  void statuses.setCategories(select.value ? [select.value] : undefined);
  for (const item of list.children) item.hidden = isFilteredOut(item.dataset.category);
};
