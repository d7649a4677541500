import type { TimeTopics } from './index.ts';

type Listener = (payload: Uint8Array) => void;

export interface GatewayTopicsOptions {
  isUp: () => boolean;
  publish: (topic: string, payload: Uint8Array) => Promise<void>;
}

/** Clock messages multiplexed over the gateway's broker connection. */
export class GatewayTopics implements TimeTopics {
  readonly #options: GatewayTopicsOptions;
  readonly #listeners = new Map<string, Set<Listener>>();

  constructor(options: GatewayTopicsOptions) {
    this.#options = options;
  }

  publish(topic: string, payload: Uint8Array): boolean {
    if (!this.#options.isUp()) return false;
    // Ignore a failed publish: the next clock sync round repeats the message.
    this.#options.publish(topic, payload).catch(() => {});
    return true;
  }

  onMessage(topic: string, listener: Listener): () => void {
    const listeners = this.#listeners.getOrInsertComputed(topic, () => new Set());
    listeners.add(listener);
    return () => listeners.delete(listener);
  }

  deliver(topic: string, payload: Uint8Array): boolean {
    const listeners = this.#listeners.get(topic);
    for (const listener of listeners ?? []) listener(payload);
    return listeners !== undefined;
  }
}
