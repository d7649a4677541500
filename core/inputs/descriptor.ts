import type { DeviceMeta, PayloadRules } from '../protocol/index.ts';
import type { Decoder, RoutedMessage } from './decoder.ts';

export interface Login {
  host: string;
  port: number;
  username: string;
  password: string;
  /** Whether the device must use TLS, because the mesh accepts no plaintext. */
  isTls?: boolean;
}

export interface SwitchMessage {
  topic: string;
  payload: string;
}

/** A countdown in the device that switches an output off. */
export interface SwitchTimer {
  /** Sent in order instead of the plain on command. Each repetition restarts the countdown. */
  on: SwitchMessage[];
  /** Cancels the countdown without switching the output. Empty if the firmware has no such command. */
  release: SwitchMessage[];
  /** Tells the user when the countdown does not protect them. */
  caveat?: string;
  /** Set if this device model may ignore the countdown. The countdown is still sent, but the user is warned not to rely on it. */
  isUncertain?: boolean;
  /** The firmware that the countdown needs, if the device has not reported its version. */
  needs?: string;
}

/** How to switch a firmware's outputs. An address is the part of a command that identifies the device, usually a topic prefix. */
export interface Switching {
  /** Matches the fields that report the state of an output. */
  outputs: RegExp;
  /** The field of a single-output device, assumed until the device has reported one. */
  mainOutput?: string;
  /** Matches the fields of devices that measure power but lack `mainOutput`, such as roller shutters. */
  notPlug?: RegExp;
  /** Matches the outputs that restart or reset the device. Lists of outputs omit them, so a user must name one explicitly to switch it. */
  maintenance?: RegExp;
  /** Derives the address from a message that reports an output of `device`. */
  addressOf: (message: RoutedMessage, device: string) => string;
  /** The address under the settings that `device add` prints. */
  defaultAddress: (device: string) => string;
  command: (address: string, output: string, isOn: boolean) => SwitchMessage;
  /** A countdown of 1 to 3600 seconds, or undefined if this device is known to have no safe one. */
  timer?: (address: string, output: string, seconds: number, meta: Partial<DeviceMeta>) => SwitchTimer | undefined;
}

/** Everything that brokers, gateways and `device add --kind` need to know about one firmware. */
export interface Descriptor<Name extends string> {
  name: Name;
  /** The firmware's display name in the console. */
  title: string;
  /**
   * The topics that brokers journal and gateways decode. Commands and logs match none. The group `key` selects the shard, so
   * messages that depend on each other must agree on it. The group `path` is for the decoder.
   */
  topics: readonly RegExp[];
  decode: Decoder;
  /** Enables cached decoding plans; without these rules, gateways decode every message in full. */
  payloadRules?: PayloadRules;
  /**
   * The topic filters that the firmware's account may publish to (`%u` is the username). They must be complete, since a forbidden
   * publish closes the connection.
   */
  publish: string[];
  subscribe: string[];
  /** Tells the user where to enter the settings; printed before them. */
  place: string;
  settings: (login: Login & { address: string }) => string[];
  /** Whether the firmware is a hub that publishes for other devices. */
  isHub?: true;
  switching?: Switching;
}
