import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { FLAGS, type ReadingBatch, type Shape } from '../../../series/index.ts';

/** A device has stayed after this many readings, or after three that span STAY_MS. */
const READINGS_MAX = 10;
const STAY_MS = 2 * MINUTE_MS;
/** Readings this close together are parts of one report. */
const BURST_MS = 500;
/** After a gap this long, the saved state is read again, since another gateway may have heard the device. */
const LOOKUP_MS = 75_000;
/**
 * A device is flagged as unevaluated (`skippedMs`) once this many readings in a row, over more than `spanMs`, were too old to evaluate. A
 * shorter run may just be the upload of buffered readings.
 */
const SKIPPED = { readings: 5, spanMs: MINUTE_MS };
/** The decoders of radio receivers, which also hear the neighbours' and passing cars' sensors. */
const RECEIVER = /^(?:rtl_433|openmqttgateway)$/;

/** What the rules have seen of a device. It is saved in the device's replicated state. */
export interface Reporting {
  /** How many readings were seen and over what time, each up to a limit. */
  readings: number;
  knownMs: number;
  /** Since this time, the device's readings have arrived with timestamps too old for rules to evaluate. */
  skippedMs?: number;
}

export const NOT_REPORTED: Reporting = { readings: 0, knownMs: 0 };

/** The count of one device's readings at this gateway. */
export interface Tally {
  reporting: Reporting;
  isOverheard: boolean;
  atMs: number;
  skipped: number;
  firstSkippedMs: number;
}

/** The devices' replicated state. */
export interface ReportingStore {
  /** `seenMs` does not include the reading that is being ingested. */
  get(device: string): { reporting: Reporting | undefined; seenMs: number | undefined; offlineMs: number | undefined };
  set(device: string, reporting: Reporting): void;
}

export const isOverheard = (input = ''): boolean => RECEIVER.test(input);

/** Whether a device has reported for long enough to count as the site's own. */
export function isEstablished({ readings, knownMs }: Reporting, input: string | undefined): boolean {
  return isOverheard(input) ? knownMs >= DAY_MS : readings >= READINGS_MAX || (readings >= 3 && knownMs >= STAY_MS);
}

/** Changes whenever the state is worth saving, so that a steady device causes no writes. */
const stageOf = ({ readings, knownMs, skippedMs = 0 }: Reporting): number =>
  skippedMs + Math.floor(knownMs / (6 * HOUR_MS)) + (knownMs >= STAY_MS || readings === READINGS_MAX ? readings : 0);

/** Records whether each watched device has stayed, and whether its readings arrive in time to be evaluated. */
export class ReportingLog {
  readonly #store: ReportingStore;
  readonly #entryOf: (device: string) => DeviceEntry | undefined;

  constructor(store: ReportingStore, entryOf: (device: string) => DeviceEntry | undefined) {
    [this.#store, this.#entryOf] = [store, entryOf];
  }

  /** `isFresh` is false if the reading was too old to evaluate. */
  note(
    watched: { device: string; isRead: boolean; tally: Tally | undefined },
    batch: ReadingBatch,
    index: number,
    isFresh: boolean,
  ): void {
    if (!watched.isRead || batch.has(index, FLAGS.unheard)) return;
    if ((batch.shapes[index] as Shape).metricCount === 0) return;
    const atMs = batch.receivedMs[index] as number;
    watched.tally ??= this.#tallyOf(watched.device, atMs);
    const { device, tally } = watched;
    const { reporting } = tally;
    const gapMs = atMs - tally.atMs;
    const skippedMs = gapMs < LOOKUP_MS ? undefined : this.#store.get(device).reporting?.skippedMs;
    if (skippedMs !== undefined) reporting.skippedMs = skippedMs;
    const stage = stageOf(reporting);
    const isNewReport = reporting.readings === 0 || Math.abs(gapMs) >= BURST_MS;
    if (isNewReport) {
      const wasAway = tally.isOverheard && reporting.knownMs < DAY_MS && gapMs > HOUR_MS;
      reporting.knownMs = wasAway ? 0 : Math.min(DAY_MS, reporting.knownMs + Math.max(0, Math.round(gapMs)));
      reporting.readings = Math.min(READINGS_MAX, reporting.readings + 1);
      tally.atMs = atMs;
    }
    if (!isFresh && tally.skipped === 0) tally.firstSkippedMs = atMs;
    tally.skipped = isFresh ? 0 : tally.skipped + Number(isNewReport);
    if (tally.skipped >= SKIPPED.readings && atMs - tally.firstSkippedMs > SKIPPED.spanMs)
      reporting.skippedMs ??= Math.round(atMs);
    else if (isFresh && reporting.skippedMs !== undefined) delete reporting.skippedMs;
    if (stageOf(reporting) !== stage) this.#store.set(device, { ...reporting });
  }

  #tallyOf(device: string, nowMs: number): Tally {
    const { reporting = NOT_REPORTED, seenMs: atMs = nowMs } = this.#store.get(device);
    const { input } = this.#entryOf(device) ?? {};
    return { reporting: { ...reporting }, isOverheard: isOverheard(input), atMs, skipped: 0, firstSkippedMs: 0 };
  }
}
