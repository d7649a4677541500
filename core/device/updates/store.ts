import type { Slot, UpdateState } from './machine.ts';

/** A device's release storage: a folder for the shim, memory for simulated devices. */
export interface ReleaseStore {
  load(): Promise<UpdateState>;
  /** Resolves once the state is durable and the next start would use its running slot. */
  save(state: UpdateState): Promise<void>;
  /** Prepares a slot for a release, or resumes a partial download. */
  begin(slot: Slot, chunks: readonly string[]): Promise<SlotWriter>;
}

export interface SlotWriter {
  /** The number of complete chunks, which is also the next chunk's index. */
  readonly written: number;
  write(bytes: Uint8Array): Promise<void>;
  /** Resolves once the release is durable. */
  finish(): Promise<void>;
}
