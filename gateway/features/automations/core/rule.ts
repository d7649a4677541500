import type { z } from 'zod';
import type { automationRequestSchema } from '../../../../core/protocol/automations/automations.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';

export type Request = z.output<typeof automationRequestSchema>;

export interface Message {
  topic: string;
  payload: string;
}

/** A switch, resolved when its rule is added. Without `commands` it is a GPIO output of the shim, or a polled point. */
export interface Target {
  device: string;
  /** The name in its topics, which a rename does not change. */
  ownName: string;
  /** The metric that reports its state. */
  output: string;
  commands?: { on: Message; off: Message } | undefined;
  /** Set once `routed` has redirected the commands. `key` is the `switchKey` from before. */
  route?: { input: string | undefined; from: string; to: string; key: string } | undefined;
  /** The device's own countdown, which switches it off `ms` after the last `on`. `release` cancels it. A lease has no messages. */
  timer?:
    | { ms: number; on: Message[]; release: Message[]; caveat?: string; isUncertain?: boolean; needs?: string }
    | undefined;
}

/**
 * Whether the switch's own timer is sure to turn it off without Lattice. A timer that takes a second command to arm does not count, since
 * the device may have ignored that command.
 */
export function isProtected(target: Target | undefined): boolean {
  return target?.timer?.on.length === 1;
}

export type Action =
  /** `device` is the Zigbee device that the topic named when the action was added, and `route` its route then. */
  | ({ kind: 'publish'; device?: string; route?: { from: string; to: string; named: string } } & Message)
  | { kind: 'call'; device: string; method: string; params: Record<string, unknown> }
  | { kind: 'shadow'; device: string; settings: Record<string, unknown> }
  /** The URL is encrypted, because read-only users can read the KV store. */
  | { kind: 'webhook'; label: string; secret: string };

/** An automation in the KV store. */
export interface Rule
  extends Omit<
    Request,
    'replace' | 'revision' | 'requireSensors' | 'switch' | 'isPaused' | 'staleMs' | 'onEnter' | 'onLeave'
  > {
  /** Changes with every edit, pause and resume. */
  id: string;
  /** Changes only with a resume, which ends a lockout. */
  resumeId?: string | undefined;
  target?: Target | undefined;
  /** The switch as it was named, until its device has reported and it becomes `target`. The automation does not run meanwhile. */
  awaitedSwitch?: string | undefined;
  onEnter: Action[];
  onLeave: Action[];
  isPaused: boolean;
  createdBy: string;
  /** The last rename or merge of one of its devices. */
  moved?: { from: string; to: string };
  /** The names that its devices had before their latest renames. */
  formerNames?: string[];
  /** Whether a state such as a door contact stays valid beyond `staleMs` while its device is online. An edit keeps this. */
  holdsStates: boolean;
  syntax?: number;
  staleMs: number;
  /** A sensor's own silence limit replaces `staleMs`, once it is known. */
  hasDefaultStale?: true;
}

/** A metric's latest live value; null while its sensor is unavailable. `atMs` is monotonic. */
export interface Sample {
  device: string;
  metric: string;
  value: MetricValue | null;
  /** By `windowId`, the known values of the metric's windows that rules read. */
  windows?: Record<string, number> | undefined;
  /** The device answered a command that it has no such switch. */
  isAbsent?: true;
  /** Identifies the reading in which an event occurred. */
  occurrence?: string | undefined;
  /** Set by `samplesFor` for an event that is not occurring. */
  isIdle?: true;
  atMs: number;
}

export interface Now {
  nowMs: number;
  wallMs: number;
  isTimeKnown: boolean;
}

/** Identifies a switch by its command, which is the same under every name of the device or its output. */
export function switchKey({ ownName, output, commands, route }: Target): string {
  if (route !== undefined) return route.key;
  return commands === undefined ? `gpio ${ownName}:${output}` : `publish ${commands.on.topic} ${commands.on.payload}`;
}

/** The state of a rule belongs to its switch, so that replacing or renaming the rule does not reset the timers. */
export function keyOf({ name, target }: Rule): string {
  return target === undefined ? `rule ${name}` : switchKey(target);
}

export function switchName({ device, output }: Target): string {
  return `${device}:${output}`;
}

export const switchOfRule = ({ target, awaitedSwitch }: Rule): string | undefined =>
  target ? switchName(target) : awaitedSwitch;

export function onOff(isOn: boolean): 'on' | 'off' {
  return isOn ? 'on' : 'off';
}
