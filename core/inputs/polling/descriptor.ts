import type { z } from 'zod';
import type { Clock } from '../../base/time/index.ts';
import type { FieldRole, MetricValue } from '../../protocol/index.ts';

/** One value that a device is asked for. */
export interface Point {
  name: string;
  unit?: string | undefined;
  role?: FieldRole | undefined;
  /** Stored as text, even if it looks like a number. */
  isText?: boolean | undefined;
  /** A `switch` takes a boolean. Undefined for a read-only point. */
  writable?: 'switch' | 'number' | undefined;
}

/** The result of a poll that the device answered. */
export interface Poll {
  /** By point; null if it could not be read or has no value. */
  values: Record<string, MetricValue | null>;
  /** One sentence for each part that failed. Readers see them, so they hold no secrets. */
  errors: string[];
  /**
   * Why a value that was read is unavailable or doubtful, by the value's name. These reasons are listed in the device's `issues`, and do
   * not fail the poll.
   */
  issues?: Record<string, string> | undefined;
  /** The device's own message, if `values` were decoded from one. It is published instead of them. */
  payload?: Uint8Array | undefined;
}

/** A connection to one endpoint. It connects on demand, again after a failure, and gets one request at a time. */
export interface Connection<Settings> {
  /** Rejects, within the timeout of its settings, if the device gives no value at all. */
  read(settings: Settings): Promise<Poll>;
  write?(settings: Settings, point: string, value: number | boolean): Promise<void>;
  close(): Promise<void> | void;
}

export interface Endpoint {
  /** Devices with the same key share a connection. */
  key: string;
  /** Whether only one machine can reach it, as with a serial port. */
  isLocal: boolean;
}

/** Everything that gateways, the shim and commands need to know about one polled protocol. */
export interface Poller<Settings = unknown> {
  /** The settings of one device, as JSON. */
  schema: z.ZodType<Settings>;
  endpointOf(settings: Settings): Endpoint;
  /** The device's address without secrets, for readers and logs. */
  sourceOf(settings: Settings): string;
  /** Empty if only the device's answer tells. */
  pointsOf(settings: Settings): Point[];
  /**
   * Loads the protocol's client code on demand, and returns a connection for one endpoint. `timeZone` returns the site's time zone, in
   * which a device's local times are interpreted.
   */
  open(clock: Clock, timeZone?: () => string): Promise<Connection<Settings>>;
}
