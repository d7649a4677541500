const PAUSE_MS = { min: 25, max: 250 };
/** Brief states, such as an election, usually follow an action at once. */
const EAGER_MS = 1_000;

/**
 * Polls until the check passes, and throws the last failure after the timeout. Without `intervalMs`, a long wait spends about a
 * tenth of its time in the check, which leaves the CPU to the work that it waits for.
 */
export async function eventually<T>(check: () => T | Promise<T>, timeoutMs = 60_000, intervalMs?: number): Promise<T> {
  const startMs = performance.now();
  for (;;) {
    const attemptMs = performance.now();
    try {
      return await check();
    } catch (error) {
      const nowMs = performance.now();
      if (nowMs - startMs > timeoutMs) throw error;
      const backoffMs = nowMs - startMs < EAGER_MS ? 0 : Math.min(PAUSE_MS.max, 10 * (nowMs - attemptMs));
      await new Promise((resolve) => setTimeout(resolve, intervalMs ?? Math.max(PAUSE_MS.min, backoffMs)));
    }
  }
}
