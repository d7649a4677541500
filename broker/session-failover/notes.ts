import type { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import type { BrokerState } from '../persistence/state/index.ts';
import { isUserKey } from '../session-migration/index.ts';

/** The keys of the users' sessions that outlive their connection. */
export function userSessionKeys({ sessions }: BrokerState): string[] {
  const lasting = [...sessions.values()].filter(({ isGateway, expiry }) => !isGateway && expiry?.intervalS !== 0);
  return lasting.map(({ clientId }) => clientId).filter(isUserKey);
}

/** A table that all brokers share: retained JSON messages under a reserved topic, which no client can read or write. */
export class Notes<T> {
  readonly #store: BrokerStore;
  readonly #prefix: string;
  readonly #schema: z.ZodType<T>;

  constructor(store: BrokerStore, site: string, table: string, schema: z.ZodType<T>) {
    this.#store = store;
    this.#prefix = `lattice/v1/${site}/${table}/`;
    this.#schema = schema;
  }

  /** The names and values that match a topic filter. */
  list(filter: string): [string, T][] {
    return [...this.#store.state.retained.matching(this.#prefix + filter)].flatMap(({ topic, payload }) => {
      const value = tryParseJson(payload, this.#schema);
      return value === undefined ? [] : [[topic.slice(this.#prefix.length), value]];
    });
  }

  get(name: string): T | undefined {
    return this.list(name)[0]?.[1];
  }

  /** Resolves once durable. Undefined deletes. */
  async set(name: string, value: T | undefined): Promise<void> {
    const { hlc, state } = this.#store;
    const message = { topic: this.#prefix + name, payload: Buffer.from(JSON.stringify(value) ?? ''), retain: true };
    await this.#store.commit({ kind: 'publish', ...message, qos: 1, stampMs: hlc.now(), origin: state.brokerId });
  }

  /** Calls back when any broker sets a value. */
  onSet(callback: (name: string) => void): void {
    this.#store.state.retained.onChange((_, added) => {
      if (added?.payload.length && added.topic.startsWith(this.#prefix))
        callback(added.topic.slice(this.#prefix.length));
    });
  }
}
