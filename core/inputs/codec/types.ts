/** A user's codec, a .proto file, or neither for CBOR. */
export interface Program {
  format: 'codec' | 'cbor' | 'protobuf';
  source: string;
  /** The codec's file name, for error messages, or the Protobuf message type. */
  name: string;
}

export interface Input {
  /** The frame, or why it cannot be read. A codec fails for that reason only if it uses the bytes. */
  bytes: Uint8Array | string;
  fPort: number;
  timeMs: number;
  topic: string;
  text: string;
}

/** Loads a program under an id, or runs a loaded one. */
export type Request = { id: string; program: Program } | { id: string; input: Input; stepsMax: number };

export interface Response {
  /** The result, as JSON. */
  json?: string;
  error?: string;
  /** The error is an exceeded limit on steps or memory. */
  isOverrun?: boolean;
  /** The thread's state is damaged, so it must be replaced. */
  isFatal?: true;
  /** No program is loaded under the id. */
  isUnknown?: true;
}

/** A loaded program, and the memory that it keeps. */
export interface Loaded {
  run(input: Input, stepsMax: number): Response;
  bytes: number;
}

/** A step is a function call or a turn of a loop. */
export const CODEC_LIMITS = { stepsMax: 250_000, memoryMiB: 32, resultCharsMax: 1_024 * 1_024 } as const;
