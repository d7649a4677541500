import type { DeviceReply } from '../../protocol/index.ts';

export interface CallRecords {
  /** Resolves with the reply, `begun` if the device stopped before replying, or undefined for a new id. */
  find(id: string): Promise<DeviceReply | 'begun' | undefined>;
  /** Both writes resolve once they are durable. */
  noteBegun(id: string): Promise<void>;
  noteAnswer(reply: DeviceReply): Promise<void>;
}

const ANSWERS_MAX = 32;

/** For simulated devices; keeps only the newest replies. */
export class MemoryCallRecords implements CallRecords {
  readonly #answers = new Map<string, DeviceReply>();

  async find(id: string): Promise<DeviceReply | undefined> {
    return this.#answers.get(id);
  }

  async noteBegun(): Promise<void> {}

  async noteAnswer(reply: DeviceReply): Promise<void> {
    this.#answers.set(reply.id, reply);
    const [oldest] = this.#answers.keys();
    if (this.#answers.size > ANSWERS_MAX && oldest !== undefined) this.#answers.delete(oldest);
  }
}
