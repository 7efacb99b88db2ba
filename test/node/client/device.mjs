// A device whose WebSockets fail while it sleeps. Its other requests still work, as they do in the moment when it wakes.
import { WebSocket } from "ws";

export class Device {
  #sockets = new Set();
  #isAsleep = false;

  constructor() {
    const connect = (socket) => {
      if (this.#isAsleep) queueMicrotask(() => socket.terminate());
      else this.#sockets.add(socket);
    };
    this.WebSocket = class extends WebSocket {
      constructor(...args) {
        super(...args);
        this.on("error", () => {});
        connect(this);
      }
    };
  }

  sleep() {
    this.#isAsleep = true;
    for (const socket of this.#sockets) socket.terminate();
    this.#sockets.clear();
  }

  wake() {
    this.#isAsleep = false;
  }
}
