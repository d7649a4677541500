import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import type { WindowCells } from '../../cluster/crdt/index.ts';
import { NEWEST } from './places.ts';
import { readBytes } from './read-bytes.ts';

/**
 * For each shard, the earliest timestamp of a reading that this gateway has received since it became the owner. A previous owner that
 * crashed needs this time when it restarts: of the readings recovered from its buffer, it counts the earlier ones. It had already committed
 * its read position past those, so the broker never sent them to this gateway.
 */
export class ShardStarts {
  readonly #cells: WindowCells;
  readonly #startMs: number[];
  readonly #isEnded: boolean[];
  #hasChanged = false;

  /** `throughMs` has, for each shard, the receive time of the newest reading in this gateway's statistics, or 0 if there is none. */
  constructor(cells: WindowCells, throughMs: readonly number[]) {
    this.#cells = cells;
    this.#startMs = decode(cells.get(NEWEST));
    this.#isEnded = throughMs.map((ms) => ms === 0);
  }

  note(shard: number, tsMs: number): void {
    if (!this.#isEnded[shard] && tsMs >= (this.#startMs[shard] as number)) return;
    this.#startMs[shard] = Math.max(0, Math.floor(tsMs));
    this.#isEnded[shard] = false;
    this.#hasChanged = true;
  }

  /** Call once another gateway has taken the shard over. The next `note` for the shard then records a new start time. */
  end(shard: number): void {
    this.#isEnded[shard] = true;
  }

  save(): void {
    if (!this.#hasChanged) return;
    const writer = new ByteWriter();
    writer.list(this.#startMs, (to, ms) => to.varint(ms));
    this.#cells.set(NEWEST, Uint8Array.from(writer.written()));
    this.#hasChanged = false;
  }

  /**
   * For each shard, the timestamp of the earliest reading that the gateway `replica` has received since it became the shard's owner. It is
   * 0 if unknown.
   */
  of(replica: string): number[] {
    return decode([...this.#cells.cells()].find((cell) => cell.replica === replica)?.value);
  }
}

function decode(bytes: unknown): number[] {
  return readBytes(bytes, (reader) => reader.list((from) => from.varint())) ?? new Array(SHARD_COUNT).fill(0);
}
