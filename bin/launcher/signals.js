const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'];
const DUPLICATE_WINDOW_MS = 400;
const PARENT_PID = 'LATTICE_LAUNCHER_PID';
const PARENT_POLL_MS = 200;

/**
 * Delivers a burst of one stop signal to this process's listeners once.
 *
 * Ctrl-C signals the whole process group, and npm forwards its copy, so one key press arrives more than
 * once, while a second signal means "abort" to most commands. A forwarder cannot see whether a signal went to the group, so the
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

/** Ends this process with the one that called `startSite()`, which cannot forward SIGKILL. An orphan would hold its ports and data folder. */
export function dieWithParent() {
  const parentPid = process.env[PARENT_PID];
  if (parentPid === undefined) return;
  delete process.env[PARENT_PID];
  setInterval(() => {
    if (process.ppid !== Number(parentPid)) process.kill(process.pid, 'SIGKILL');
  }, PARENT_POLL_MS).unref();
}
