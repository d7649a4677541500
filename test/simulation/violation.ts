/** A broken invariant in a simulation. */
export class Violation extends Error {
  override readonly name = 'Violation';
}
