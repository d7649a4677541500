import type { GatewayIdentity } from '../../cluster/transport/index.ts';
import { REFUSAL_REASONS, type Refusal, type RefusalReason } from './types.ts';

/** Rejected packets: counts by reason, and the latest of each kind for display. */
export class Refusals {
  readonly #keptMax: number;
  readonly #counts = noRefusals();
  /** Keyed by reason, address and claimed sender, so a flood of one kind evicts no others. Newest last. */
  readonly #last = new Map<string, Refusal>();

  constructor(keptMax: number) {
    this.#keptMax = keptMax;
  }

  add(refused: {
    reason: RefusalReason;
    detail: string;
    address: string;
    sender: GatewayIdentity | undefined;
    atMs: number;
  }): void {
    const { reason, detail, address, sender, atMs } = refused;
    this.#counts[reason] += 1;
    const claims = sender === undefined ? undefined : `${sender.site}/${sender.name}`;
    const key = `${reason} ${address} ${claims}`;
    const count = (this.#last.get(key)?.count ?? 0) + 1;
    this.#last.delete(key);
    this.#last.set(key, { reason, detail, address, claims, count, lastMs: atMs });
    const [oldest] = this.#last.keys();
    if (this.#last.size > this.#keptMax && oldest !== undefined) this.#last.delete(oldest);
  }

  counts(): Record<RefusalReason, number> {
    return { ...this.#counts };
  }

  last(): Refusal[] {
    return [...this.#last.values()].reverse();
  }
}

export function noRefusals(): Record<RefusalReason, number> {
  return Object.fromEntries(REFUSAL_REASONS.map((reason) => [reason, 0])) as Record<RefusalReason, number>;
}
