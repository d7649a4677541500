/** The client ids remembered. The one that connected longest ago is forgotten first. */
const KEYS_MAX = 65_536;

/** A client's latest claim on another broker. `isClean`: it has discarded its session. */
export interface Departure {
  stampMs: number;
  isClean: boolean;
}

/** When each client last connected to each broker, by this broker's hybrid clock. */
export class ClaimLog {
  readonly #entries = new Map<string, { stampsMs: Map<string, number>; cleanMs: number }>();

  note(key: string, broker: string, stampMs: number, isClean: boolean): void {
    const entry = this.#entries.get(key) ?? { stampsMs: new Map(), cleanMs: 0 };
    entry.stampsMs.set(broker, stampMs);
    if (isClean) entry.cleanMs = stampMs;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    if (this.#entries.size > KEYS_MAX) this.#entries.delete(this.#entries.keys().next().value as string);
  }

  /** 0 if unknown. */
  at(key: string, broker: string): number {
    return this.#entries.get(key)?.stampsMs.get(broker) ?? 0;
  }

  /** Whether the client has connected to any broker but `broker` after `sinceMs`, even if it has come back since. */
  wasElsewhere(key: string, broker: string, sinceMs = 0): boolean {
    return [...(this.#entries.get(key)?.stampsMs ?? [])].some(([at, stampMs]) => at !== broker && stampMs > sinceMs);
  }

  /** Undefined unless the client has left `broker` after `sinceMs`. */
  left(key: string, broker: string, sinceMs = 0): Departure | undefined {
    const { stampsMs = [], cleanMs = 0 } = this.#entries.get(key) ?? {};
    const afterMs = Math.max(sinceMs, this.at(key, broker));
    const stampMs = Math.max(...stampsMs.values());
    return stampMs > afterMs ? { stampMs, isClean: cleanMs > afterMs } : undefined;
  }
}
