import type { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { Payload, RunningDevice } from '../../core/device/definition/index.ts';
import type { ForeignTopics } from '../../core/device/link/index.ts';
import type { Values } from '../../core/protocol/index.ts';

export type Send = (topic: string, payload: string | Uint8Array, retain?: boolean) => void;

/** One device's messages in another firmware's format. */
export interface Firmware {
  topics: ForeignTopics;
  isRetained?: boolean | undefined;
  encode(tsMs: number, values: Values): string | Uint8Array;
  /** The names under which a site stores the switches, if it knows this firmware. */
  storedNames?: ReadonlyMap<string, string>;
  onConnect?(send: Send): void;
  onReading?(values: Values, send: Send, tsMs: number): void;
  /** Receives the messages of `topics.filters`. */
  onMessage?(topic: string, payload: Uint8Array, send: Send): void;
}

/** What a firmware's commands act on. */
export interface Board {
  /** Each switch's initial state. One that is undefined is not reported until it gets a command. */
  switches: ReadonlyMap<string, boolean | undefined>;
  /** Calls `onDone` if the switch obeyed. */
  setSwitch(name: string, isOn: boolean, onDone: () => void): void;
  setTimer(delayMs: number, callback: () => void): { cancel(): void };
  /** Requests an extra reading. */
  report(): void;
}

/** A definition's switches, which are all off, or all on. */
export function boardOf(
  device: RunningDevice,
  { clock, report, onFailure }: { clock: Clock; report(): void; onFailure(error: LatticeError): void },
  isOn = false,
): Board {
  return {
    switches: new Map(device.switches.map((name) => [name, isOn])),
    setSwitch: (name, state, onDone) => void device.setSwitch(name, state).then(onDone, onFailure),
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    report,
  };
}

export function bytesOf(payload: Payload): string | Uint8Array {
  if (payload instanceof ArrayBuffer) return Buffer.from(new Uint8Array(payload));
  if (ArrayBuffer.isView(payload))
    return Buffer.from(new Uint8Array(payload.buffer, payload.byteOffset, payload.byteLength));
  if (payload === undefined || payload instanceof Promise) throw new Error('A payload must be text, bytes or JSON');
  return typeof payload === 'string' ? payload : JSON.stringify(payload);
}
