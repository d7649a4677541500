const REQUESTS_MAX = 8_192;

/**
 * Remembers recent requests to detect replays. When full, it evicts the oldest, whose replay is then answered. That is harmless:
 * the device has no use for the response, which is no larger than the request.
 */
export class SeenRequests {
  readonly #seen = new Set<string>();

  admit(device: string, id: string): boolean {
    const name = `${device}/${id}`;
    if (this.#seen.has(name)) return false;
    const [oldest] = this.#seen;
    if (this.#seen.size >= REQUESTS_MAX && oldest !== undefined) this.#seen.delete(oldest);
    this.#seen.add(name);
    return true;
  }
}
