// Runs in every page before its client: the application's part, and the record that the test reads.
const page = {
  texts: [],
  warnings: [],
  lifecycle: [],
  show: (status) => void page.texts.push(status.text),
  warn: (text) => void page.warnings.push(String(text)),
  text: () => page.texts.join(""),

  /** The numbers of the statuses that were shown, in order. */
  numbers: () => [...page.text().matchAll(/#(\d+)/g)].map((match) => Number(match[1])),

  fetchToken: async () => (await fetch("/statuswire-token")).text(),

  /** For the clients that cannot wait for a token. */
  async pollToken(use) {
    use(await page.fetchToken());
    setInterval(() => page.fetchToken().then(use, page.warn), 5_000);
  },
};
window.page = page;

addEventListener("error", (event) => page.warn(event.message));
addEventListener("unhandledrejection", (event) => page.warn(event.reason));
addEventListener("pageshow", (event) => page.lifecycle.push(event.persisted ? "restored" : "loaded"));
document.addEventListener("freeze", () => page.lifecycle.push("frozen"));
