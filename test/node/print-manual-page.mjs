// Prints what the manual's page shows of the conversation c1, with short pauses between connections.
// The arguments are the client's name, the server's address, and the token or a URL that returns one.
import { clients } from "./clients.mjs";
import { runManualPage } from "./manual-page.mjs";

const [client, address, token] = process.argv.slice(2);

await runManualPage({
  connect: clients.find(({ name }) => name === client).connect,
  server: `ws://${address}`,
  conversation: "c1",
  token: async () => (token.startsWith("http://") ? (await fetch(token)).text() : token),
  show: ({ category, text }) => console.log(category, text),
  startOver: () => console.log("starting over"),
  warn: console.warn,
  changes: { "1000 + 4000": "20 + 80" },
});
