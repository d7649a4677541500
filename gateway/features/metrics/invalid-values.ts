import type { ExplainedDevice, Explanation } from '../../../core/inputs/index.ts';
import { isMarkerNumber, isRawField, type MetricValue, rawFieldOf } from '../../../core/protocol/index.ts';
import { isErrorValue, type Measured, mayBeErrorValue, measuredBy } from '../../devices/registry/error-values.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { isMeasurement, own, quantityOf, wordsOf } from '../../devices/registry/quantity.ts';
import type { MetricSettings } from '../../metrics/index.ts';
import {
  Column,
  FLAGS,
  Layout,
  type ReadingBatch,
  Reshape,
  rawValue,
  type Shape,
  type Stage,
} from '../../series/index.ts';

/** A field that says whether others are valid, such as `valid`, `tmp.is_valid`, `levelValid` or `temperature.quality`. */
const FLAG = /^(?:(.+?)[._]?)??(?:is_?)?(invalid|valid|quality)$/i;
const BAD_QUALITY = /^(?:bad|stale|invalid)/i;
/** The quality of these describes the thing itself, and not its measurement. */
const GRADED = /(?:^|_)(?:air|water|co2|pm\d*|t?voc|aqi|iaq|radon|signal|link|wifi)(?:_|$)/;
/** A flag for a whole message says nothing about the sender's own state. */
const OF_SENDER = /^(?:battery|signal_strength|uptime)/;
/** In a tracker's message, a bare `valid` concerns the position. */
const POSITION = /(?:^|_)lat(?:itude)?$/;
/** In a measurement of an unknown kind, such as an acceleration, a smaller code (-127) is as likely a real value. */
const UNKNOWN_CODE_MIN = 300;
const REASONS = { error: "was a failed probe's error value", flagged: 'was marked invalid by its sender' };

interface Checks {
  numbers: { field: number; name: string; measured: Measured }[];
  flags: { field: number; isInvalid: (value: MetricValue) => boolean; names: string[] }[];
}
const CHECKS = new Column<Layout, Checks>(Layout);

export interface InvalidValuesOptions {
  settings: Pick<MetricSettings, 'at'>;
  entryOf: (site: string, device: string) => DeviceEntry | undefined;
  /** A metric's last value in this process, even if it has been unavailable since. */
  lastValue: (site: string, device: string, metric: string) => MetricValue | undefined;
}

/**
 * Makes a value unavailable, and keeps it as raw, if its sender flags it as invalid or it is a failed probe's error value. The stage keeps
 * no state: only a number that is some probe's code is compared with the device's previous value.
 */
export class InvalidValues implements Stage {
  readonly #options: InvalidValuesOptions;

  constructor(options: InvalidValuesOptions) {
    this.#options = options;
  }

  apply(batch: ReadingBatch, index: number, atMs: number, formerKey?: string): void {
    const shape = batch.shapes[index] as Shape;
    const { numbers, flags } = CHECKS.get(shape.layout) ?? CHECKS.set(shape.layout, checksOf(fieldsOf(shape)));
    const first = batch.valueAt[index] as number;
    let reasons: Map<string, string> | undefined;
    for (const { field, name, measured } of numbers) {
      const value = batch.values[first + field] as number;
      const raw = shape.rawOf === undefined ? value : (rawValue(batch, index, name) ?? value);
      const isSuspect = mayBeErrorValue(measured, value) || (raw !== value && mayBeErrorValue(measured, raw));
      if (isSuspect && this.#isError(batch, index, name, value, raw))
        reasons = (reasons ?? new Map()).set(name, REASONS.error);
    }
    for (const { field, isInvalid, names } of flags)
      if (isInvalid(batch.value(index, field)))
        for (const name of names) reasons = (reasons ?? new Map()).set(name, REASONS.flagged);
    if (reasons === undefined) return;
    const settings = this.#options.settings.at(formerKey ?? shape.device.key, atMs)?.settings;
    const unavailable = [...reasons.keys()].filter((name) => !settings?.get(name)?.verbatim);
    if (unavailable.length === 0) return;
    const raw = unavailable.filter((name) => !shape.rawOf?.includes(name));
    new Reshape(shape, { unavailable, raw, reasons }).apply(batch, index);
    batch.flags[index] = (batch.flags[index] as number) | FLAGS.decoded | FLAGS.adjusted;
  }

  #isError(batch: ReadingBatch, index: number, name: string, value: number, raw: number): boolean {
    const { device: row, units } = batch.shapes[index] as Shape;
    let trusted: MetricValue | undefined;
    // The live state may lack the batch's earlier readings.
    for (let at = index - 1; at >= 0 && trusted === undefined; at--) {
      const { device, series, unavailable } = batch.shapes[at] as Shape;
      if (device !== row) continue;
      if (unavailable?.includes(name) && rawValue(batch, at, name) === raw) return true;
      const field = series.findIndex((each) => each.name === name);
      if (field >= 0) trusted = batch.value(at, field);
    }
    trusted ??= this.#options.lastValue(row.site, row.device, name);
    if (trusted === value) return false;
    const entry = this.#options.entryOf(row.site, row.device);
    // Decoding lets a value such as -127 through only for a metric with a minimum, which then decides.
    if (value < 0 && isMarkerNumber(value) && own(entry?.settings, name)?.min !== undefined) return false;
    trusted ??= own(entry?.metrics, name) ?? undefined;
    if (trusted === undefined && own(entry?.raw, name) === raw) return true;
    const measured = measuredBy(name, { ...entry, units: { ...units, ...entry?.units } });
    return isCode(measured, value, raw, typeof trusted === 'number' ? trusted : undefined);
  }
}

const isCode = (measured: Measured, value: number, raw?: number, trusted?: number): boolean =>
  (measured?.name !== '' || Math.abs(value) > UNKNOWN_CODE_MIN) && isErrorValue(measured, value, raw, trusted);

/** Applies the stage to the explanation of a message, which counts as its device's first. */
export function withoutInvalid(explanation: Explanation): Explanation {
  const judged = (device: ExplainedDevice): ExplainedDevice => {
    const [fields, values] = [{ ...device.fields }, Object.values(device.fields ?? {})];
    const { numbers, flags } = checksOf(
      Object.keys(fields).map((name, field) => ({ name, field, isNumber: typeof values[field] === 'number' })),
    );
    const reasons = new Map<string, string>();
    for (const { field, name, measured } of numbers) {
      const value = values[field] as number;
      if (mayBeErrorValue(measured, value) && isCode(measuredBy(name, device), value))
        reasons.set(
          name,
          "is unavailable: it is a failed probe's error value, unless the previous value was close to it",
        );
    }
    for (const { field, isInvalid, names } of flags)
      if (isInvalid(values[field] as MetricValue))
        for (const name of names) reasons.set(name, `is unavailable: it ${REASONS.flagged}`);
    if (reasons.size === 0) return device;
    for (const name of reasons.keys()) {
      fields[rawFieldOf(name)] = fields[name] as number;
      fields['unavailable'] = `${fields['unavailable'] ?? ''} ${name}`.trim();
      delete fields[name];
    }
    const issues = Array.from(reasons, ([field, reason]) => ({ field, reason }));
    return { ...device, fields, issues: [...(device.issues ?? []), ...issues] };
  };
  return { ...explanation, devices: explanation.devices.map(judged) };
}

const fieldsOf = ({ series, kinds, metricCount }: Shape) =>
  series.slice(0, metricCount).map(({ name }, field) => ({ name, field, isNumber: kinds[field] === 'number' }));

function checksOf(fields: ReturnType<typeof fieldsOf>): Checks {
  const numbers = fields.filter(({ name, isNumber }) => isNumber && !FLAG.test(name) && !isRawField(name));
  const ofSensors = numbers.filter(({ name }) =>
    quantityOf(name) ? !OF_SENDER.test(quantityOf(name)!.name) : isMeasurement(name, {}),
  );
  const flags = fields.flatMap(({ name: flag, field }) => {
    const [, subject, word] = FLAG.exec(flag) ?? [];
    const kind = word?.toLowerCase();
    if (kind === undefined) return [];
    const isCovered = (name: string): boolean => {
      if (name === subject || name === (subject === undefined ? 'value' : `${subject}.value`)) return true;
      if (subject !== undefined) return kind !== 'quality' && name.startsWith(`${subject}.`);
      // Among several measurements, a bare `quality` may grade the air or the water.
      if (
        kind === 'quality'
          ? ofSensors.length > 1 || GRADED.test(wordsOf(name))
          : numbers.some((each) => POSITION.test(wordsOf(each.name)))
      )
        return false;
      const quantity = quantityOf(name)?.name;
      return quantity !== undefined && !OF_SENDER.test(quantity);
    };
    const isInvalid = (value: MetricValue): boolean =>
      kind === 'quality'
        ? BAD_QUALITY.test(String(value)) && !GRADED.test(wordsOf(subject ?? ''))
        : typeof value !== 'string' && Number(value) === (kind === 'valid' ? 0 : 1);
    const names = numbers.map(({ name }) => name).filter(isCovered);
    return names.length === 0 ? [] : [{ field, isInvalid, names }];
  });
  const measurements = numbers.map((each) => ({ ...each, measured: measuredBy(each.name, {}) }));
  return { numbers: measurements.filter(({ measured }) => measured !== undefined), flags };
}
