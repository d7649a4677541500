import type { Span } from '../../core/base/time/index.ts';
import type { TimeRange } from '../../core/history/index.ts';
import type { LogEntry } from '../../core/history/report/index.ts';
import type { Past } from '../../core/hub/records.ts';
import type { Note } from '../../core/operations/notes.ts';
import type { DisplayUnit } from '../../core/protocol/units/index.ts';

export interface Subject extends TimeRange {
  site: string;
  timeZone: string;
  metrics: { field: string; label: string; unit: DisplayUnit }[];
  /** Labels a deleted metric that is not in `metrics`, as when all its readings are gone. Set only if the report covers a whole device. */
  otherMetric?: ((pattern: string) => string) | undefined;
  /** The names under which the device's history was stored at that time. */
  namesAt(atMs: number): string[];
  /** The name in the device's topics. */
  ownName: string;
  /**
   * Whether an alert rule was firing for this device at `atMs`. An acknowledgement for a wildcard pattern of devices is listed in this
   * device's report only if so.
   */
  wasFiring?(rule: string, atMs: number): boolean;
}

export type DeviceMonth = Omit<Subject, 'site' | 'ownName' | 'namesAt'> & { device: string };
/** The events that a monthly record lists. Alert events may be missing during `gaps`. If `caveat` is set, any list may be incomplete. */
type History = {
  /** The changes in the audit log, which lacks those of the `lost` periods. */
  entries: LogEntry[];
  lost: Span[];
  /** When a metric's unit was changed. */
  units: { metric: string; atMs: number }[];
  acks: LogEntry[];
  events: LogEntry[];
  gaps: Span[];
  caveat?: string | undefined;
};

/** The data that a device's monthly record needs besides readings, from the local site or from a site connected to this hub. */
export interface Records {
  /** The history of rules, locations and silences. Each entry has the part of the month that it covers, and the device's name then. */
  pasts(query: TimeRange & { device: string }): (Past & typeof query)[];
  notes(query: { device: string; fromMs?: number | undefined; toMs?: number | undefined }): Promise<Note[]>;
  history(subject: DeviceMonth): History;
}
