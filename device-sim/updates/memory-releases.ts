import {
  NEW_DEVICE,
  type ReleaseStore,
  type Slot,
  type SlotWriter,
  type UpdateState,
} from '../../core/device/updates/index.ts';

/** A simulated release store that tracks download progress but discards the bytes. */
export class MemoryReleases implements ReleaseStore {
  #state: UpdateState = NEW_DEVICE;
  readonly #parts = new Map<Slot, { root: string; written: number }>();

  async load(): Promise<UpdateState> {
    return this.#state;
  }

  async save(state: UpdateState): Promise<void> {
    this.#state = state;
  }

  async begin(slot: Slot, chunks: readonly string[]): Promise<SlotWriter> {
    const root = chunks.join();
    const before = this.#parts.get(slot);
    const part = before?.root === root ? before : { root, written: 0 };
    this.#parts.set(slot, part);
    return {
      get written() {
        return part.written;
      },
      async write() {
        part.written++;
      },
      async finish() {},
    };
  }
}
