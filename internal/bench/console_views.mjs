// Loads views of the console in Chromium. Each line of input names one, and is answered with the
// milliseconds from the start of the navigation until the view was complete.
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

/** Runs in the page. A view is complete when nothing in sight is loading and no request is open. */
function watch(token) {
  sessionStorage.setItem("statuswire.console.token", token);
  const send = window.fetch;
  let requests = 0;
  window.fetch = (...args) => {
    requests++;
    return send(...args).finally(() => requests--);
  };
  window.completed = (async () => {
    // A reply can cause another request in the next frame.
    for (let quietFrames = 0; quietFrames < 3; ) {
      await new Promise(requestAnimationFrame);
      const loading = [...document.querySelectorAll('.loading, [aria-busy="true"]')].some((element) => element.getBoundingClientRect().top < innerHeight);
      quietFrames = requests === 0 && !loading && document.querySelector("h1") ? quietFrames + 1 : 0;
    }
    return { millis: performance.now(), items: document.querySelectorAll("tbody tr, .statuses li").length, error: document.querySelector(".notice")?.textContent };
  })();
}

let browser, page;
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  if (!browser) {
    const { launch, newContext } = await import(pathToFileURL(request.module));
    browser = await launch();
    page = await (await newContext(browser)).newPage();
    await page.addInitScript(watch, request.token);
  }
  await page.goto(request.url);
  console.log(JSON.stringify(await page.evaluate(() => window.completed)));
}
await browser?.close();
