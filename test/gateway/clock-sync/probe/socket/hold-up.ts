/** Blocks this thread for 50 to 200 ms, depending on `turn`. Returns the duration in ms. */
export function holdUp(turn: number): number {
  const heldMs = 50 + ((turn * 70) % 151);
  const endMs = performance.now() + heldMs;
  while (performance.now() < endMs);
  return heldMs;
}
