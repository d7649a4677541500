import type { BrokerHealth } from '../../core/protocol/index.ts';

const ROOT = '$SYS/lattice';

/**
 * Publishes JSON status under `$SYS/lattice/`: `broker`, `links/{peer}`, `streams/{to}` and `bridges/{id}`. A removed item gets
 * one empty payload.
 */
export class SystemTopics {
  readonly #publish: (topic: string, payload: Buffer) => void;
  #published = new Set<string>();

  constructor(publish: (topic: string, payload: Buffer) => void) {
    this.#publish = publish;
  }

  update({ links, streams, bridges, ...broker }: BrokerHealth): void {
    const values = new Map<string, unknown>([
      [`${ROOT}/broker`, broker],
      ...links.map((link) => [`${ROOT}/links/${link.peer}`, link] as const),
      ...streams.map((stream) => [`${ROOT}/streams/${stream.to}`, stream] as const),
      ...bridges.map((bridge) => [`${ROOT}/bridges/${bridge.id}`, bridge] as const),
    ]);
    for (const topic of this.#published) if (!values.has(topic)) this.#publish(topic, Buffer.alloc(0));
    for (const [topic, value] of values) this.#publish(topic, Buffer.from(JSON.stringify(value)));
    this.#published = new Set(values.keys());
  }
}
