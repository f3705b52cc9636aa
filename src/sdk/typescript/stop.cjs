/** Ends one try of a call. An AbortSignal does that too, at many times the cost. */
"use strict";

class Stop {
  /** @type {Error | undefined} */
  reason;
  /** Whatever the try waits for now. @type {((reason: Error) => void) | undefined} */
  listener;

  /** @param {Error} reason @returns {void} */
  stop(reason) {
    if (this.reason) return;
    this.reason = reason;
    this.listener?.(reason);
  }

  /** @returns {void} */
  throwIfStopped() {
    if (this.reason) throw this.reason;
  }
}

module.exports = { Stop };
