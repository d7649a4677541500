/** Polls until the check passes. The timeout only ends a test that is stuck, with the last failure; it is not a way to assert on speed. */
export async function eventually<T>(check: () => T | Promise<T>, timeoutMs = 60_000, intervalMs = 25): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, intervalMs));
    }
  }
}
