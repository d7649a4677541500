import { constants } from 'node:os';

/** @type {readonly NodeJS.Signals[]} */
export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'];
const DUPLICATE_WINDOW_MS = 400;

/**
 * Delivers a burst of one stop signal to this process's listeners once.
 *
 * Ctrl-C signals the whole process group, and npm and the launcher each forward their copy, so one key press arrives up to four
 * times, while a second signal means "abort" to most commands. A forwarder cannot see whether a signal went to the group, so the
 * receiver removes the duplicates. A signal that has no listener keeps its default action.
 */
export function dropDuplicateSignals() {
  /** @type {NodeJS.EventEmitter} */
  const emitter = process;
  const emit = emitter.emit.bind(emitter);
  const recent = new Set();
  emitter.emit = (event, ...args) => {
    if (recent.has(event)) return true;
    if (STOP_SIGNALS.some((signal) => signal === event)) {
      // Keeps the signal caught after a `once` listener has been removed.
      const hold = () => {};
      const release = () => {
        recent.delete(event);
        emitter.off(event, hold);
      };
      recent.add(event);
      emitter.on(event, hold);
      // After a stall, timers run before pending signals, and immediates after them.
      setTimeout(() => setImmediate(release), DUPLICATE_WINDOW_MS).unref();
    }
    return emit(event, ...args);
  };
}

/**
 * Ends this process so that its parent sees the signal as the cause.
 * @param {NodeJS.Signals} signal
 * @returns {never}
 */
export function exitBySignal(signal) {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  // Reached as PID 1, which has no default actions.
  process.exit(128 + constants.signals[signal]);
}
