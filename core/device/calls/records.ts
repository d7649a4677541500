import type { DeviceReply } from '../../protocol/index.ts';

/** What a device remembers of the calls that it had, by their ids. */
export interface CallRecords {
  /** The answer; `begun` when there is none since the device stopped meanwhile. Undefined: never heard of. */
  find(id: string): Promise<DeviceReply | 'begun' | undefined>;
  /** Resolves once it outlasts the device. */
  noteBegun(id: string): Promise<void>;
  /** The same. */
  noteAnswer(reply: DeviceReply): Promise<void>;
}

const ANSWERS_MAX = 32;

/** For devices that are gone with their process; keeps the newest answers. */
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
