import { consoleOrigin, loadEndpoints } from '../../../../core/local-mesh/index.ts';
import type { Clock } from '../../../../core/time/index.ts';

const REREAD_MS = 10_000;

/** Returns a function that gives the console's present address on the local network. A hand-written configuration has none. */
export function consoleLink(meshDir: string | undefined, clock: Clock): () => string | undefined {
  let origin: string | undefined;
  let dueMs = -Infinity;
  return () => {
    if (meshDir === undefined || clock.monotonicMs() < dueMs) return origin;
    try {
      origin = consoleOrigin(loadEndpoints(meshDir));
      dueMs = clock.monotonicMs() + REREAD_MS;
    } catch {
      // A failing disk must not hold up an alarm, which gets the last known address.
    }
    return origin;
  };
}
