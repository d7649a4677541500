import type { Slot, UpdateState } from './machine.ts';

/** Where a device keeps its releases. The shim has a folder, simulated devices their memory. */
export interface ReleaseStore {
  load(): Promise<UpdateState>;
  /** Resolves once it would be found again after a power cut, and the slot that runs is the one that the next start takes. */
  save(state: UpdateState): Promise<void>;
  /** Makes a slot ready for a release, or finds what it has of it already. */
  begin(slot: Slot, chunks: readonly string[]): Promise<SlotWriter>;
}

export interface SlotWriter {
  /** Chunks that are there and whole: the next is the one of this index. */
  readonly written: number;
  write(bytes: Uint8Array): Promise<void>;
  /** Resolves once all of it would be found again after a power cut. */
  finish(): Promise<void>;
}
