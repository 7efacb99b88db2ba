// The page of docs/tutorial/nats-clients.md, in Chromium. Each line of output tells the Go test how far it is.
import assert from "node:assert/strict";
import { launch, newContext } from "../chromium.mjs";

const rows = Array.from({ length: 1200 }, (_, i) => `Imported row ${i + 1}`);
const browser = await launch();
try {
  const page = await (await newContext(browser)).newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("websocket", (socket) => {
    const isPong = ({ payload }) => String(payload).includes("PONG");
    socket.waitForEvent("framereceived", { predicate: isPong, timeout: 0 }).then(
      () => console.log("connected"),
      () => console.log("no login"),
    );
  });
  const awaitRows = (count) => page.locator("li").nth(count - 1).waitFor({ timeout: 240_000 });
  await page.goto(process.argv[2]);
  await awaitRows(100);
  console.log("the import is running");
  await awaitRows(rows.length);
  assert.deepEqual(await page.locator("li").allTextContents(), rows);
  await page.reload();
  await awaitRows(201);
  assert.deepEqual(await page.locator("li").allTextContents(), ["Older statuses are not shown.", ...rows.slice(-200)]);
  assert.deepEqual(errors, []);
} finally {
  await browser.close();
}
