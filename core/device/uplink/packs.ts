import { encodeSenml, type ReadingJson } from '../../protocol/index.ts';
import type { Span } from './spans.ts';

export interface Item {
  kind: 'state' | 'backfill' | 'gap';
  payload: string;
  span: Span;
}

/** Readings older than this are published to the `backfill` topic, since subscribers treat the `state` topic as current. */
const LATE_MS = 60_000;
const PACK_READINGS_MAX = 100;
const PACK_BYTES_MAX = 32 * 1024;

/** The message for a single reading. `nowMs` is undefined while the time is unknown. */
export function messageFor(
  payload: string,
  source: { site: string; device: string },
  nowMs: number | undefined,
): Pick<Item, 'kind' | 'payload'> {
  const json = JSON.parse(payload) as ReadingJson;
  return isLate(json, nowMs) ? { kind: 'backfill', payload: encodeSenml(source, [json]) } : { kind: 'state', payload };
}

function isLate({ ts }: ReadingJson, nowMs: number | undefined): boolean {
  return typeof ts === 'number' && nowMs !== undefined && nowMs - ts > LATE_MS;
}

/** Turns readings into messages: fresh ones singly, consecutive late ones in batches. */
export class Packer {
  readonly #source: { site: string; device: string };
  readonly #push: (item: Item) => void;
  #pack: ReadingJson[] = [];
  #span: Span = { from: 0, to: 0 };
  #bytes = 0;

  constructor(source: { site: string; device: string }, push: (item: Item) => void) {
    this.#source = source;
    this.#push = push;
  }

  /** Call in position order. `nowMs` is undefined while the time is unknown. */
  add(payload: string, position: number, nowMs: number | undefined): void {
    const span = { from: position, to: position + 1 };
    const json = JSON.parse(payload) as ReadingJson;
    if (!isLate(json, nowMs)) {
      this.flush();
      this.#push({ kind: 'state', payload, span });
      return;
    }
    const isFull = this.#pack.length >= PACK_READINGS_MAX || this.#bytes + payload.length > PACK_BYTES_MAX;
    if (isFull || position !== this.#span.to || json['boot'] !== this.#pack[0]?.['boot']) this.flush();
    if (this.#pack.length === 0) this.#span = span;
    this.#span.to = span.to;
    this.#pack.push(json);
    this.#bytes += payload.length;
  }

  flush(): void {
    if (this.#pack.length === 0) return;
    this.#push({ kind: 'backfill', payload: encodeSenml(this.#source, this.#pack), span: this.#span });
    this.#pack = [];
    this.#bytes = 0;
  }
}
