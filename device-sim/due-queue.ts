import type { ReadingStream } from './reading-stream.ts';

interface Due {
  stream: Pick<ReadingStream, 'nextDueMs'>;
  topic: string;
}

/** A binary heap of devices by next due time. Ties break by topic, for determinism. */
export class DueQueue<Device extends Due> {
  readonly #heap: Device[];

  constructor(devices: Device[]) {
    this.#heap = devices;
    for (let i = (devices.length >> 1) - 1; i >= 0; i--) this.#sink(i);
  }

  get first(): Device {
    return this.#heap[0] as Device;
  }

  /** Call after the first device's due time has advanced. */
  settleFirst(): void {
    this.#sink(0);
  }

  #sink(from: number): void {
    let at = from;
    for (;;) {
      let least = at;
      for (const child of [2 * at + 1, 2 * at + 2]) {
        if (child < this.#heap.length && this.#isBefore(child, least)) least = child;
      }
      if (least === at) return;
      [this.#heap[at], this.#heap[least]] = [this.#heap[least] as Device, this.#heap[at] as Device];
      at = least;
    }
  }

  #isBefore(a: number, b: number): boolean {
    const left = this.#heap[a] as Device;
    const right = this.#heap[b] as Device;
    const byTime = left.stream.nextDueMs - right.stream.nextDueMs;
    return byTime < 0 || (byTime === 0 && left.topic < right.topic);
  }
}
