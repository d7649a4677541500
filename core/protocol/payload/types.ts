import type { LatticeError } from '../../base/errors/index.ts';
import type { DeviceMeta } from '../device-meta.ts';
import type { Reading } from '../reading.ts';

export const PAYLOAD_LIMITS = {
  /** Levels of objects and arrays. */
  depthMax: 12,
  fieldsMax: 256,
  readingsMax: 10_000,
  nameLengthMax: 100,
} as const;

/** A field that was not stored as it was sent. */
export interface FieldIssue {
  field: string;
  reason: string;
}

/**
 * The roles that a device may declare for a field. A counter only rises, apart from resets. `daily`, `net`, `amount` and `measurement` are
 * explained in number-kinds.ts, and a `DeviceSnapshot` lists them under `kinds` instead of `roles`. An `event` happens, and has no present value.
 */
export const FIELD_ROLES = [
  'diagnostic',
  'counter',
  'state',
  'event',
  'daily',
  'net',
  'amount',
  'measurement',
] as const;
export type FieldRole = (typeof FIELD_ROLES)[number];

/** The raw values of one instant. */
export interface Sample {
  /** In any form that `parseTimestamp` reads. Default: the receive time. */
  time?: unknown;
  /** `time` was computed from the receive time. */
  isTimeRelative?: boolean | undefined;
  /** `time` identifies the sample, so that a retry is stored once. */
  isKeyedByTime?: true;
  /** It is from a list of samples, which later messages may repeat. */
  isListed?: boolean | undefined;
  /**
   * Set if the sample does not show that the device is online. `history`: past values, identified by `time`. `unheard`: new
   * values from the device's hub, such as a setpoint.
   */
  timing?: 'history' | 'unheard' | undefined;
  /** The values, which may be nested JSON. */
  values?: Record<string, unknown> | undefined;
  /** The units that the values were sent in, by flattened name. */
  units?: Record<string, string> | undefined;
  /** The device's own names for the fields, by stored name. */
  labels?: Record<string, string> | undefined;
  /** The declared words for true and false, such as `open/closed`. */
  states?: Record<string, string> | undefined;
  /** The fields' roles, by flattened name. */
  roles?: Record<string, FieldRole> | undefined;
  /** The flattened names of the fields whose strings are stored as text, without parsing. */
  textNames?: readonly string[] | undefined;
  issues?: FieldIssue[] | undefined;
}

/** The declarations (facts from earlier messages, such as units) that a decoder's result depends on, so that a gateway can cache it. */
export interface Basis {
  /** False if the message changed the declarations, or used an outdated one. */
  readonly isReusable: boolean;
  /** The declared values that the decoder read. */
  readonly values: readonly unknown[];
  /** Whether the declarations are unchanged. */
  isCurrent(): boolean;
}

export type DeviceName = Pick<Observation, 'site' | 'device'>;

/** Redirects the switch commands of a device behind a bridge. Each value is an address; see `Switching` in core/inputs. */
export interface CommandRoute {
  /** By the name that the device is stored under. It identifies the switch in automations. */
  from: string;
  /** By its id. Commands are sent here. */
  to: string;
  /** By its present name at the bridge. */
  named: string;
}

/** An input decoder's result for one device. */
export interface Observation extends Sample {
  /** The device name as the user or vendor spells it, which may not be a valid id. */
  device: string;
  site?: string | undefined;
  /** The decoder's name. */
  input: string;
  /** The topic of the input rule that read or refined the message. */
  rule?: string | undefined;
  basis?: Basis | undefined;
  /** The message is a copy of an earlier one, and is only counted. */
  isRepeat?: true;
  /** Where the device takes switch commands; see `Switching` in core/inputs. */
  address?: string | undefined;
  route?: CommandRoute | undefined;
  /** Set if this must not bring back a device that was removed. */
  isOnlyIfKnown?: true | undefined;
  availability?: 'online' | 'offline' | undefined;
  meta?: { [Key in DecodedMetaKey]?: DeviceMeta[Key] | undefined } | undefined;
}

type DecodedMetaKey = 'name' | 'manufacturer' | 'model' | 'software' | 'zigbeeModel' | 'reportIntervalMs';

export interface InputMessage {
  topic: string;
  payload: Uint8Array;
  receivedMs: number;
  /**
   * When the message reached this site, if a bridge delayed it after another broker received it at `receivedMs`. Messages that describe
   * devices, such as discovery messages, take effect in this order of arrival.
   */
  arrivedMs?: number | undefined;
  /** Set for another broker's old retained message. Only its readings that have a timestamp are stored. */
  isUndated?: boolean | undefined;
  /** The publishing account; empty for the broker itself. */
  account: string;
  /** A dry run: decoders use earlier declarations, but keep no state from this message. */
  isTrial?: boolean;
  /** Distinguishes messages with the same receive time. */
  tieBreak?: number;
  /**
   * Marks the message that a gateway publishes when a binary sensor's auto-off timer (Home Assistant's `off_delay`) expires.
   * `decodeMessage` sets this flag from the topic.
   */
  isOffDelay?: true;
  /** Lets a decoder pause long work. If it sets `rest`, the caller passes the message again later, with that as `resumed`. */
  slice?: { resumed: object | undefined; rest?: object } | undefined;
}

/** Returns [] to ignore a message and undefined for an unknown topic. Throws a LatticeError to reject it. */
export type InputDecoder = (
  message: InputMessage,
  storedAs?: (name: DeviceName) => DeviceName,
  fieldsOf?: (name: DeviceName) => string[],
) => Observation[] | undefined;

/**
 * Lets gateways cache how an input decoder reads a JSON payload. Only for a decoder in which a
 * number or boolean affects nothing but its own field, except under these keys.
 */
export interface PayloadRules {
  /** Keys whose numeric values affect field names or units. */
  constant: RegExp;
  /** Keys whose strings are not used, and may differ between devices or messages. */
  ignored: RegExp;
  /**
   * Keys whose string values identify a sensor, such as a serial number. They affect only the names that its fields are stored
   * under.
   */
  bound?: RegExp;
  /** The keys that give the sample's `time`. The first holds a top-level string, which `resolve` converts to that time. */
  time?: { keys: readonly string[]; resolve: (text: string, receivedMs: number) => unknown };
}

export interface NormalReading extends Reading {
  /** Whether the timestamp identifies the reading, so that another one with it overwrites the point. */
  isKeyedByTime: boolean;
  /** `tsMs` was computed from the receive time. */
  isTimeRelative?: true;
  timing?: Sample['timing'];
  isListed?: true;
  /** Whether the payload was flat JSON that any subscriber can use as it is. */
  isCanonical: boolean;
  /** The error values of unavailable metrics. */
  raws?: Record<string, number> | undefined;
  /** Original strings that are stored beside the values parsed from them. */
  texts?: Record<string, string> | undefined;
  /** The units of the metrics that are not in the metric table. */
  units?: Record<string, string> | undefined;
  /** The original units of converted metrics. */
  convertedFrom?: Record<string, string> | undefined;
  /** The roles that the decoder or device declares. */
  roles?: Record<string, FieldRole> | undefined;
  /** The original names of renamed fields. */
  labels?: Record<string, string> | undefined;
  /** The declared words for true and false, such as `open/closed`. */
  states?: Record<string, string> | undefined;
  issues?: FieldIssue[] | undefined;
}

export interface DeviceUpdate {
  site: string;
  device: string;
  /** The decoder's name; undefined on Lattice's own topics. */
  input?: string | undefined;
  rule?: Observation['rule'];
  basis?: Basis | undefined;
  /** The device's original name, if its id differs. */
  label?: string | undefined;
  address?: string | undefined;
  route?: CommandRoute | undefined;
  /** Set if this must not bring back a device that was removed. */
  isOnlyIfKnown?: true | undefined;
  /** The name in the message, if a gateway has applied a rename to `device`. */
  ownName?: string | undefined;
  reading?: NormalReading | undefined;
  isRepeat?: true;
  availability?: 'online' | 'offline' | undefined;
  meta?: Partial<DeviceMeta> | undefined;
  /** Set if this reading was rejected; the message's other readings are unaffected. */
  error?: LatticeError | undefined;
  /** The raw reading as a `state` payload, for its dead letter. */
  toPayload?: (() => string) | undefined;
}

/** A timestamp as the device sent it, even if it was in the future or looked like an uptime. */
export interface StatedTime {
  key: string;
  /** Unix ms. A time without a zone is read in the site's. */
  tsMs: number;
  /** For a time without a zone: the same time read as UTC. */
  localMs?: number | undefined;
  /** Whether it was sent as a number, which may be an uptime, rather than as a date. */
  isNumber: boolean;
}

/** Corrects the timestamps of a message's readings by what earlier messages have shown of their devices' clocks. */
export interface TimeSettler {
  settle(updates: DeviceUpdate[], stated: ReadonlyMap<NormalReading, StatedTime>, message: InputMessage): void;
}

export interface TimeContext {
  /** Collects the readings' timestamps for a TimeSettler. */
  stated?: Map<NormalReading, StatedTime> | undefined;
  fieldsOf?: ((source: Pick<DeviceUpdate, 'site' | 'device'>) => string[]) | undefined;
  /** IANA name, for timestamps without a zone. */
  timeZone: string;
  receivedMs: number;
  /** The current time, used only to reject a `ts` that is too far in the future. It never affects a point's content. */
  nowMs: number;
}
