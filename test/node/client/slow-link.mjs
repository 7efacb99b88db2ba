// A relay whose connections share one narrow link from the server.
import { once } from "node:events";
import { connect, createServer } from "node:net";

const tickMillis = 25;

/** The result has the address `ws`, the `bytes` that have passed, `cut()`, `refuse(boolean)`, and `silence()` for the open connections. */
export async function startSlowLink(t, port, bytesPerSecond) {
  const pairs = new Set();
  let isRefusing = false;
  const relay = createServer((near) => {
    if (isRefusing) return near.destroy();
    const far = connect(port, "127.0.0.1");
    const pair = { near, far, isSilent: false };
    pairs.add(pair);
    near.on("data", (piece) => pair.isSilent || far.write(piece));
    far.on("readable", () => {});
    far.on("close", () => pair.isSilent || near.end());
    near.on("close", () => {
      pairs.delete(pair);
      far.destroy();
    });
    for (const socket of [near, far]) socket.on("error", () => {});
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  const link = {
    ws: `ws://127.0.0.1:${relay.address().port}`,
    bytes: 0,
    cut: () => pairs.forEach(({ near }) => near.destroy()),
    refuse: (refusing) => (isRefusing = refusing),
    silence: () => pairs.forEach((pair) => (pair.isSilent = true)),
  };
  const timer = setInterval(() => {
    const open = [...pairs].filter(({ isSilent }) => !isSilent);
    const busy = open.filter(({ far }) => far.readableLength > 0).length;
    const share = Math.ceil((bytesPerSecond * tickMillis) / 1_000 / busy);
    for (const { near, far } of open) {
      const piece = far.read(Math.min(share, far.readableLength));
      if (piece) near.write(piece);
      link.bytes += piece?.length ?? 0;
    }
  }, tickMillis);
  t.after(() => {
    clearInterval(timer);
    link.cut();
    relay.close();
  });
  return link;
}
