import { inSlices, nextTurn } from '../../../../core/base/structures/index.ts';
import { DAY_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import { type AlertPreview, type AlertPreviewRequest, PREVIEW_DAYS } from '../../../../core/operations/alerts.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { hasOnlyEvents } from '../../../devices/registry/quantity.ts';
import { fieldsRead, refersTo } from '../core/coverage.ts';
import { conditionFor, isSelected, type Rule, type RuleRecord, refuse, ruleOf, settingsOf } from '../core/index.ts';
import { type SampleOptions, storedSamples } from '../past/samples.ts';
import { Trial, type TrialOptions } from './trial.ts';

const SENSORS_MAX = 100;
/** The readings of this long are in memory at once, up to the limit of `storedSamples`. */
const SLICE_MS = 2 * DAY_MS;
/** Each tick may evaluate every sensor, so ticks are a minute further apart for each this many. */
const SENSORS_PER_MINUTE = 20;
const STEPS_PER_TURN = 100;

export interface PreviewOptions
  extends Pick<SampleOptions, 'source' | 'toMs'>,
    Pick<TrialOptions, 'directory' | 'log' | 'timeZone'> {
  devices: Iterable<string>;
  isCancelled(): boolean;
}

/** Tries a rule on the stored readings of the PREVIEW_DAYS before `toMs`. It changes nothing. Throws ALERT_RULE_INVALID. */
export async function preview(request: AlertPreviewRequest, options: PreviewOptions): Promise<AlertPreview> {
  const { severity, repeatMs } = request;
  const record = { ...settingsOf(request), severity, repeatMs, name: 'trial', id: 'trial', createdAtMs: 0 };
  const rule: Rule = { ...ruleOf(record as RuleRecord), silences: [] };
  if (!['threshold', 'silent'].includes(rule.condition.kind))
    refuse('Only a rule about readings can be tried on the past.');
  const { source, toMs, isCancelled } = options;
  const [fromMs, sensors, days] = [toMs - PREVIEW_DAYS * DAY_MS, await sensorsOf(rule, options), new Set<number>()];
  const entries = new Map([...sensors].map(([device, { entry }]) => [device, { ...entry }]));
  const tickMs = MINUTE_MS * (1 + Math.floor(sensors.size / SENSORS_PER_MINUTE));
  const trial = new Trial({ ...options, rule, entries, fromMs, tickMs });
  const directory = { names: () => [...sensors.keys()], entry: (device: string) => sensors.get(device)?.entry };
  const inputsOf = (device: string) => sensors.get(device)?.fields.map((metric) => ({ metric })) ?? [];
  const tooMany = (): never => refuse('Its sensors have over 100,000 values a day. Try it on fewer sensors.');
  let steps = 0;
  for (let startMs = fromMs; startMs < toMs && !isCancelled(); startMs += SLICE_MS) {
    const slice = { directory, source, toMs: Math.min(toMs, startMs + SLICE_MS), devicesMax: SENSORS_MAX, isCancelled };
    const { samples } = await storedSamples(inputsOf, startMs, slice, tooMany);
    while (trial.nowMs < slice.toMs && !isCancelled()) {
      if (++steps % STEPS_PER_TURN === 0) await nextTurn();
      const { device = '', atMs = slice.toMs } = samples.at(-1) ?? {};
      if (atMs > trial.nowMs) {
        trial.advance(atMs);
        continue;
      }
      // The values of one reading are evaluated together. A metric that repeats begins the next reading.
      const metrics: Record<string, MetricValue> = {};
      for (let next = samples.at(-1); next?.atMs === atMs && next.device === device; next = samples.at(-1)) {
        if (Object.hasOwn(metrics, next.metric)) break;
        if (next.value !== null) metrics[next.metric] = next.value;
        samples.pop();
      }
      trial.read(device, metrics, steps);
      days.add(Math.ceil((toMs - atMs) / DAY_MS));
    }
  }
  trial.finish();
  return { ...trial.result, isFiring: trial.isFiring, fromMs, toMs, days: days.size, sensors: sensors.size };
}

/** The devices that a rule reads, each with the fields that it reads. */
async function sensorsOf(rule: Rule, { devices, directory }: PreviewOptions) {
  const sensors = new Map<string, { entry: DeviceEntry; fields: string[] }>();
  for await (const slice of inSlices(devices))
    for (const device of slice) {
      const isCovered =
        isSelected(rule.selector, device, directory) && !!conditionFor(rule.condition, device, directory);
      const entry = isCovered || refersTo(rule, device) ? directory.entryOf(device) : undefined;
      const isExempt = entry && rule.condition.kind === 'silent' && hasOnlyEvents(entry);
      if (entry === undefined || (isExempt && !rule.selector.devices.includes(device))) continue;
      const fields = fieldsRead(rule, entry, isCovered, () => false);
      // Availability is not stored. A device that reports it is assumed to have been online.
      if (fields.length > 0)
        sensors.set(device, { entry: { ...entry, availability: entry.availability && 'online' }, fields });
      if (sensors.size > SENSORS_MAX)
        refuse(`It reads over ${SENSORS_MAX} sensors. Try it on one location, or on some devices.`);
    }
  return sensors;
}
