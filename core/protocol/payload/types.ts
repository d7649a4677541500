import type { LatticeError } from '../../errors/index.ts';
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

/** A field without a role is a measurement. A counter only rises, apart from resets. */
export type FieldRole = 'diagnostic' | 'counter' | 'state';

/** The raw values of one instant. */
export interface Sample {
  /** In any form that `parseTimestamp` reads. Default: the receive time. */
  time?: unknown;
  /** `time` was computed from the receive time. */
  isTimeRelative?: boolean | undefined;
  /**
   * Neither kind shows that the device is alive now. `history`: values from `time`, which identifies the reading. `unheard`: new
   * values from the device's hub, such as a setpoint.
   */
  timing?: 'history' | 'unheard' | undefined;
  /** A JSON tree. */
  values?: Record<string, unknown> | undefined;
  /** The units that the values were sent in, by flattened name. */
  units?: Record<string, string> | undefined;
  /** The device's own names, by stored name. */
  labels?: Record<string, string> | undefined;
  /** By flattened name. */
  roles?: Record<string, FieldRole> | undefined;
  /** The flattened names whose strings are stored whole. */
  textNames?: readonly string[] | undefined;
  issues?: FieldIssue[] | undefined;
}

/** The declarations that a decoder's result depends on, for a gateway that caches it. */
export interface Basis {
  /** False if the message changed the declarations, or used an outdated one. */
  readonly isReusable: boolean;
  /** What the decoder read. */
  readonly values: readonly unknown[];
  /** Whether the declarations are unchanged. */
  isCurrent(): boolean;
}

export type DeviceName = Pick<Observation, 'site' | 'device'>;

/** An input decoder's result for one device. */
export interface Observation extends Sample {
  /** As the user or vendor spells it. */
  device: string;
  site?: string | undefined;
  /** The decoder's name. */
  input: string;
  basis?: Basis | undefined;
  availability?: 'online' | 'offline' | undefined;
  meta?: { [Key in 'name' | 'manufacturer' | 'model' | 'software']?: string | undefined } | undefined;
}

export interface InputMessage {
  topic: string;
  payload: Uint8Array;
  receivedMs: number;
  /** The publishing account; empty for the broker itself. */
  account: string;
  /** A dry run: decoders use earlier declarations, but keep no state from this message. */
  isTrial?: boolean;
}

/** Returns [] to ignore a message and undefined for an unknown topic. Throws a LatticeError to reject it. */
export type InputDecoder = (
  message: InputMessage,
  storedAs?: (name: DeviceName) => DeviceName,
) => Observation[] | undefined;

/**
 * Lets gateways cache how an input decoder reads a JSON payload. Only for a decoder in which a
 * number or boolean affects nothing but its own field, except under these keys.
 */
export interface PayloadRules {
  /** Keys whose numbers decide names or units. */
  constant: RegExp;
  /** Keys whose strings are not used, and may differ between devices or messages. */
  ignored: RegExp;
  /** Keys whose strings identify a sensor. They decide only which stored name its fields get. */
  bound?: RegExp;
  /** Keys that give the sample's `time`. The first is a top-level string, which `resolve` turns into it. */
  time?: { keys: readonly string[]; resolve: (text: string, receivedMs: number) => unknown };
}

export interface NormalReading extends Reading {
  /** Whether the timestamp identifies the reading, so that another one with it overwrites the point. */
  isKeyedByTime: boolean;
  /** `tsMs` was computed from the receive time. */
  isTimeRelative?: true;
  timing?: Sample['timing'];
  /** Whether the payload was flat JSON that any subscriber can use as it is. */
  isCanonical: boolean;
  /** Original strings that are stored beside the values parsed from them. */
  texts?: Record<string, string> | undefined;
  /** For metrics outside the metric table. */
  units?: Record<string, string> | undefined;
  /** The original units of converted metrics. */
  convertedFrom?: Record<string, string> | undefined;
  /** The roles that the decoder or device declares. */
  roles?: Record<string, FieldRole> | undefined;
  /** The original names of renamed fields. */
  labels?: Record<string, string> | undefined;
  issues?: FieldIssue[] | undefined;
}

export interface DeviceUpdate {
  site: string;
  device: string;
  /** The decoder's name; undefined on Lattice's own topics. */
  input?: string | undefined;
  basis?: Basis | undefined;
  /** The device's original name, if its id differs. */
  label?: string | undefined;
  reading?: NormalReading | undefined;
  availability?: 'online' | 'offline' | undefined;
  meta?: Partial<DeviceMeta> | undefined;
  /** Rejects one of a message's readings. */
  error?: LatticeError | undefined;
  /** The raw reading as a `state` payload, for its dead letter. */
  toPayload?: (() => string) | undefined;
}

export interface TimeContext {
  /** IANA name, for timestamps without a zone. */
  timeZone: string;
  receivedMs: number;
  /** A canonical `ts` too far ahead of this is rejected. It never affects a point's content. */
  nowMs: number;
}
