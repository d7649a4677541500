import type { PayloadRules } from '../protocol/index.ts';
import type { Decoder } from './decoder.ts';

export interface Login {
  host: string;
  port: number;
  username: string;
  password: string;
  /** The mesh accepts no plaintext. */
  isTls?: boolean;
}

/** Everything that brokers, gateways and `device add --kind` need to know about one firmware. */
export interface Descriptor<Name extends string> {
  name: Name;
  /** For the console. */
  title: string;
  /**
   * The topics that brokers journal and gateways decode. Commands and logs match none. The group `key` selects the shard, so
   * messages that depend on each other must agree on it. The group `path` is for the decoder.
   */
  topics: readonly RegExp[];
  decode: Decoder;
  /** Without them, gateways cache no plans and decode every message in full. */
  payloadRules?: PayloadRules;
  /** Every topic that the firmware publishes, since a forbidden publish closes its connection. `%u` is the device. */
  publish: string[];
  subscribe: string[];
  /** Where the settings are entered. */
  place: string;
  settings: (login: Login & { address: string }) => string[];
  /** Whether it publishes for other devices. */
  isHub?: true;
}
