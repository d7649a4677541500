import type { Clock } from '../../../core/time/index.ts';

const WINDOW_MS = 500;
const READINGS_PER_WINDOW = 1_000;
/** Once readings of this many devices are held back, they are delivered without waiting for the window to end. */
const HELD_MAX = 20_000;

type Deliver = (topic: string, payload: Uint8Array, count: number) => void;

/** Beyond 2,000 readings a second, delivers only each device's latest and their count. Decoding all would take CPU from ingestion. */
export class Conflator {
  readonly #clock: Clock;
  readonly #deliver: Deliver;
  readonly #held = new Map<string, { payload: Uint8Array; count: number }>();
  #readings = 0;

  constructor(clock: Clock, deliver: Deliver) {
    this.#clock = clock;
    this.#deliver = deliver;
  }

  add(topic: string, payload: Uint8Array): void {
    if (topic.endsWith('/state') && this.#isOverBudget()) {
      this.#held.set(topic, { payload: Buffer.from(payload), count: (this.#held.get(topic)?.count ?? 0) + 1 });
      if (this.#held.size >= HELD_MAX) this.#flush();
      return;
    }
    // Delivers held readings before a removal, so that they cannot bring the removed device back.
    if (topic.endsWith('/removed')) this.#flush();
    this.#deliver(topic, payload, 1);
  }

  #isOverBudget(): boolean {
    if (this.#readings++ === 0) {
      this.#clock.setTimer(WINDOW_MS, () => {
        this.#readings = 0;
        this.#flush();
      });
    }
    return this.#readings > READINGS_PER_WINDOW;
  }

  #flush(): void {
    for (const [topic, { payload, count }] of this.#held) this.#deliver(topic, payload, count);
    this.#held.clear();
  }
}
