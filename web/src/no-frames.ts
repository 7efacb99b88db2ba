// Stands in for client/src/devtools/frames.ts in /statuswire.js, which has no devtools to show frames to.

export class Frames {
  watch<T>(Socket: T): T {
    return Socket;
  }
}
