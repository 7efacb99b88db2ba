// Times <statuswire-run> in Chromium, from the start of the navigation until the frame after the
// content is in the page. Each load has an empty cache, and a conversation and user of its own, because
// the server slows down a user who reads more than 8 MiB in a row.
import { launch, newContext } from "../test/page/chromium.mjs";
import { startHost } from "../test/page/host.mjs";

const loads = 5;
const [browser, host] = await Promise.all([launch(), startHost()]);

/** Runs in the page. */
function watch({ selector, count, end }) {
  window.shown = (async () => {
    const isComplete = () => {
      const found = document.querySelector("statuswire-run")?.shadowRoot?.querySelectorAll(selector) ?? [];
      return found.length === count && found[count - 1].textContent.includes(end);
    };
    while (!isComplete()) await new Promise(requestAnimationFrame);
    await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
    return performance.now();
  })();
}

async function timeLoad(fill, complete, attributes = "") {
  const { tag, start } = await host.team();
  await fill(await start("r", { replace: true }), start);
  const context = await newContext(browser);
  await context.addInitScript(watch, complete);
  const page = await context.newPage();
  await page.goto(host.page(tag(`run="r" ${attributes}`)));
  const millis = Math.round(await page.evaluate(() => window.shown));
  await context.close();
  return millis;
}

/** Prints a row for each case, and returns their medians. The cases take turns, so that other load affects all alike. */
async function measure(...cases) {
  const times = cases.map(() => []);
  for (let round = 0; round < loads; round++) {
    for (const [i, [, ...load]] of cases.entries()) times[i].push(await timeLoad(...load));
  }
  return times.map((millis, i) => {
    millis.sort((a, b) => a - b);
    console.log(`| ${cases[i][0]} | ${millis[loads >> 1]} | ${millis.at(-1)} |`);
    return millis[loads >> 1];
  });
}

const log = (line, bytes) => async (worker) => {
  for (let written = 0, n = 0; written < bytes; ) {
    let piece = "";
    while (piece.length < Math.min(30_000, bytes - written)) piece += line(n++);
    await worker.append("log", piece);
    written += piece.length;
  }
  await worker.append("log", "\nthe end\n");
};
const coloured = (n) => `\u001b[2m12:00:00\u001b[0m \u001b[1;32mok\u001b[0m compiled package example.com/module/number/${n}\n`;
const wholeLog = { selector: ".log", count: 1, end: "the end" };
const fourMegabytes = 3_999_000;

try {
  console.log("| Run | Median ms | Slowest ms |\n|---|---|---|");
  const [, short, long, tail] = await measure(
    ["One line (baseline)", log(() => "", 0), wholeLog],
    ["100 kB log with colours", log(coloured, 100_000), wholeLog],
    ["4 MB log with colours", log(coloured, fourMegabytes), wholeLog],
    ["4 MB log with colours and tail", log(coloured, fourMegabytes), wholeLog, "tail"],
    ["4 MB of a progress bar", log((n) => `\r${n} rows [${"#".repeat(n % 50).padEnd(50)}]`, fourMegabytes), wholeLog],
  );
  await measure(["1,000 steps", async (_, start) => {
    for (let n = 1; n <= 1_000; n++) await start(`step-${n}`, { parent: "r", title: `Step ${n}`, queued: n > 8 });
  }, { selector: ".step", count: 1_000, end: "Step 1000" }]);
  console.log(`\n4 MB against 100 kB: ${(long / short).toFixed(2)} times, and ${(tail / short).toFixed(2)} with tail. The target is at most 1.5.`);
} finally {
  await Promise.all([browser.close(), host.close()]);
}
