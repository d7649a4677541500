const TOPICS_MAX = 10_000;

/**
 * Keeps QoS 0 messages of a topic in order [MQTT-4.6.0-6]. Journalled ones (such as retained) travel separately from the rest, so
 * later messages on the topic must be journalled too until every broker has the earlier one.
 */
export class FollowedTopics {
  readonly #haveAll: (until: number) => boolean;
  readonly #isEverywhere: (until: number) => boolean;
  readonly #positions = new Map<string, number>();

  /** `haveAll`: whether every reachable broker has the journal up to a position. `isEverywhere`: the unreachable ones too. */
  constructor(haveAll: (until: number) => boolean, isEverywhere: (until: number) => boolean) {
    this.#haveAll = haveAll;
    this.#isEverywhere = isEverywhere;
  }

  note(topic: string, position: number): void {
    this.#positions.delete(topic);
    if (this.#positions.size >= TOPICS_MAX) this.#forgetOldest();
    this.#positions.set(topic, position);
  }

  has(topic: string): boolean {
    if (this.#positions.size === 0) return false;
    const position = this.#positions.get(topic);
    if (position === undefined) return false;
    if (!this.#haveAll(position + 1)) return true;
    // An unreachable broker gets the earlier message when it returns, and later ones must follow it then.
    if (this.#isEverywhere(position + 1)) this.#positions.delete(topic);
    return false;
  }

  #forgetOldest(): void {
    const [oldest] = this.#positions.keys();
    if (oldest !== undefined) this.#positions.delete(oldest);
  }
}
