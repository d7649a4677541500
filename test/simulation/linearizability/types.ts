/** One client request and its response, timed by a common clock or by log line numbers. */
export interface Operation<Input, Output> {
  /** The client, for reports. */
  process: string | number;
  input: Input;
  /**
   * Undefined if the outcome is unknown: the operation may take effect at any time after invokedAt, or never. A real output must
   * therefore never be undefined.
   */
  output: Output | undefined;
  invokedAt: number;
  /** At least invokedAt. Ignored if the outcome is unknown. */
  returnedAt: number;
}

/** The sequential specification of an object. */
export interface Model<State, Input, Output> {
  initial(): State;
  /**
   * The state after the operation, or undefined if that output is impossible. For an unknown output, assume that the operation
   * took effect; the checker also tries omitting it. Must not mutate `state`.
   */
  step(state: State, input: Input, output: Output | undefined): State | undefined;
  /** Whether an operation with this output never changes the state, like a read or a refused compare-and-set. */
  isObservation(input: Input, output: Output): boolean;
  /** Equal exactly for equal states. */
  fingerprint(state: State): string | number;
  /** Maps an operation to an independent part of the state, such as a key. By default there is one part. */
  partition?(input: Input): string;
  /** One readable line, such as `put x = 3 -> ok`. */
  describe(input: Input, output: Output | undefined): string;
}

/** `unknown` means that the search hit its step limit. */
export type Verdict = 'linearizable' | 'not-linearizable' | 'unknown';

export interface CheckOptions {
  /** Limit on model steps over all partitions. Defaults to 5,000,000, about 10 s. */
  stepsMax?: number;
}
