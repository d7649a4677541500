// biome-ignore-all lint/style/noRestrictedGlobals: parses and formats timestamps, and reads no clock.
/* Converts Lattice's own exports to line protocol. Unlike in other files, no name is recognized and no value converted, unless the user asks. */

import { shellQuote } from '../base/command/shell-quote.ts';
import { MINUTE_MS } from '../base/time/index.ts';
import { escapeName, quoteString } from '../clients/store-client/index.ts';
import { ColumnChoices, type FileReport, parseNumber } from '../inputs/data-files/index.ts';
import type { MetricUnit } from '../inputs/data-files/units.ts';
import { converterOf, deviceId, fieldName, metricOf, standardUnit, textField } from '../protocol/index.ts';
import { pathOf } from '../protocol/payload/fields.ts';
import { type DisplayUnit, displayUnit } from '../protocol/units/index.ts';
import type { ImportPiece } from './bodies.ts';
import { type MappingOptions, RESERVED } from './influx-mapping.ts';
import type { OwnExport } from './own-records.ts';

const PIECE_CHARACTERS = 512 * 1024;
/** A store's timestamps are 64-bit nanoseconds. */
const TIME_MS_MAX = 9.2e12;
const AGGREGATE = /^(?:min|mean|max|count|consumption|import|export|coverage|cost|(?:hours|degree_days)_\w+)$/;

type Target = { site: string; report: FileReport; devices: Set<string>; units: MetricUnit[] };

/** Yields a line for each value, and fills `devices` and `units`. Throws FILE_INVALID. */
export async function* ownPieces(own: OwnExport, options: MappingOptions, target: Target): AsyncGenerator<ImportPiece> {
  const { site, report, devices, units } = target;
  const choices = new ColumnChoices(options, report);
  const { texts, fields } = await survey(own, options, choices, report);
  const routeOf = (owner: string, from: string, stated: string, isText: boolean) => {
    const choice = choices.of(from);
    const [device, name] = [deviceId(options.device ?? owner), choice.name ?? from];
    if (choice.isDropped) return null;
    const field = choice.name === undefined && isText ? fields.get(`${owner}\n${from}`) : undefined;
    const base = (field ?? name).replace(/_text$/, '');
    if (!isText && base === name && RESERVED.test(name))
      return void report.warn(`skipped "${name}": the name is reserved`);
    const metric = isText || base !== name ? textField(fieldName(base)) : fieldName(name);
    const unit = choice.unit ?? stated;
    const convert = (choice.name ?? choice.unit) && unit ? converterOf(metric, standardUnit(unit)) : undefined;
    if (!convert && (choice.unit || (choice.name && unit && metricOf(metric))))
      throw report.error(
        `${metric} cannot be converted from ${unit}; name a quantity in that unit with ${report.option('rename')}`,
        undefined,
        'rename',
      );
    if (unit && !convert && unit !== metricOf(metric)?.symbol) units.push({ site, device, metric, unit });
    mapped.getOrInsertComputed(`${from} ${metric}`, () =>
      report.mapping.push({ from, to: metric, ...(unit && { unit }) }),
    );
    devices.add(device);
    const start = `reading,device=${device},site=${site} ${escapeName(metric)}=`;
    return { start, convert: convert ?? Number, isText: metric.endsWith('_text') };
  };
  const [routes, mapped] = [new Map<string, ReturnType<typeof routeOf>>(), new Map<string, number>()];
  const rest = { type: 'lines', database: undefined, policy: undefined, isRounded: true } as const;
  let [text, lines, lastMs, repeats] = ['', 0, 0, new Map<string, number>()];
  for await (const { line, ts, device, metric, value, unit, restore } of valuesOf(own, report)) {
    const isText = own.format === 'csv' ? texts.has(`${device}\n${metric}`) : typeof value === 'string';
    const route = routes.getOrInsertComputed(`${device}\n${metric}\n${unit}\n${isText}`, () =>
      routeOf(device, metric, unit, isText),
    );
    if (!route || options.missing?.includes(String(value))) continue;
    const stored = route.isText
      ? quoteString(String(value))
      : route.convert(restore(numberOf(String(value), own.format === 'csv' ? options : {})));
    if (typeof stored !== 'string' && !Number.isFinite(stored)) {
      report.skip(`a value of "${metric}" that is not a number`, line, String(value));
      continue;
    }
    // Values that share a millisecond stay in one piece, 1 ns apart.
    if (ts !== lastMs && text.length >= PIECE_CHARACTERS) {
      yield { ...rest, text: text.trimEnd(), lines };
      [text, lines] = ['', 0];
    }
    if (ts !== lastMs) [lastMs, repeats] = [ts, new Map()];
    const offsetNs = repeats.get(route.start) ?? 0;
    repeats.set(route.start, offsetNs + 1);
    text += `${route.start}${stored} ${BigInt(ts) * 1_000_000n + BigInt(offsetNs)}\n`;
    lines++;
  }
  if (lines > 0) yield { ...rest, text: text.trimEnd(), lines };
}

/** A row's value, or each of its aggregates under a name of its own. */
async function* valuesOf(own: OwnExport, report?: FileReport) {
  const shownUnits = new Map<string, DisplayUnit>();
  for await (const { line, row, isQuoted } of own.records(report)) {
    const { ts, device, metric, value, unit } = row;
    const isValid =
      Number.isInteger(ts) &&
      Math.abs(Number(ts)) < TIME_MS_MAX &&
      !(own.format === 'ndjson' && Math.abs(Date.parse(`${row['time']}`) - Number(ts)) > MINUTE_MS) &&
      device &&
      metric &&
      ('mean' in row || typeof (value ?? {}) !== 'object');
    // The console downloads US units, and then names the stored one. Digits beyond the sixth decimal come from its rounding.
    const stored = `${row['stored_unit'] ?? ''}`;
    const us = stored ? shownUnits.getOrInsertComputed(stored, () => displayUnit('us', '', stored)) : undefined;
    const restore = us ? (shown: number) => Number(us.store(shown).toFixed(6)) : Number;
    const each = {
      restore,
      line,
      isQuoted,
      value,
      ts: Number(ts),
      device: `${device}`.trim(),
      metric: `${metric}`,
      unit: `${stored || (unit ?? '')}`,
    };
    if (row['location'] || (row['name'] ?? device) !== device) report?.warn('labels and locations are not imported');
    if (!isValid) report?.skip('a row that is incomplete or has no valid time', line);
    else if ('value' in row) yield each;
    else {
      report?.warn('these are summaries of periods, not readings, so they get names such as temperature.mean');
      // A name such as `energy.import` would be taken for a meter's total, so it becomes `energy.imported`.
      for (const [name, value] of Object.entries(row))
        if (AGGREGATE.test(name) && (value ?? '') !== '')
          yield {
            ...each,
            value,
            metric: `${metric}.${name.replace(/port$/, 'ported')}`,
            unit: '',
            isSummary: true,
            restore: /^(?:count|coverage|cost)$/.test(name) ? Number : restore,
          };
    }
  }
}

/**
 * Checks the options before anything is stored, and returns the series that are text, with their stored fields. An exported series has one
 * type, and text has no unit, so in CSV one cell that Lattice would not write for a number decides.
 */
async function survey(own: OwnExport, options: MappingOptions, choices: ColumnChoices, report: FileReport) {
  const [texts, devices, metrics] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const [bare, all] = [new Map<string, string>(), new Map<string, string>()];
  for await (const each of valuesOf(own)) {
    const [key, cell] = [`${each.device}\n${each.metric}`, String(each.value)];
    devices.add(each.device);
    metrics.add(each.metric);
    all.set(key, each.metric);
    if (own.format === 'csv' ? each.metric.endsWith('_text') : typeof each.value === 'string') texts.add(key);
    if (own.format !== 'csv' || each.unit || 'isSummary' in each || options.missing?.includes(cell)) continue;
    const number = numberOf(cell, options);
    const isNumber = Number.isFinite(number) && (options.decimal || String(number) === cell.replace(',', '.'));
    // A spreadsheet also puts quotes around a number with a decimal comma.
    const isQuoted = each.isQuoted && !cell.includes(',');
    if ((options.decimal ? isQuoted : each.isQuoted) || !isNumber) texts.add(key);
    if (!isQuoted && Number.isFinite(number) && !each.metric.endsWith('_text')) bare.set(key, each.metric);
  }
  for (const [key, name] of bare)
    if (texts.has(key))
      report.warn(
        `"${name}" has numbers, but is read as text; ${report.option('decimal')} and ${report.option('missing')} override this`,
      );
    // Decoders keep a numeral as text under such a name, but a file may have it without quotes.
    else if (pathOf(name).isIdentifier)
      report.warn(
        `"${name}" is read as numbers; for text, use ${report.option('rename', shellQuote(`${name}=${name}_text`))}`,
      );
  if (options.device !== undefined && devices.size > 1)
    throw report.error(
      `${report.option('device')} would merge the rows of ${devices.size} devices; omit it`,
      undefined,
      'device',
    );
  const names = [...metrics].flatMap((name) => (choices.of(name).isDropped ? [] : (choices.of(name).name ?? name)));
  if (new Set(names).size < names.length)
    throw report.error(`${report.option('rename')} would merge two metrics`, undefined, 'rename');
  choices.checkUsed([...metrics]);
  // An export drops a text field's suffix, unless the device has a field of the shorter name.
  const [fields, stored] = [new Map<string, string>(), new Set<string>()];
  for (const [key, name] of [...all].sort(([one], [other]) => one.length - other.length)) {
    const suffix = !texts.has(key) || (name.endsWith('_text') && stored.has(key.slice(0, -5))) ? '' : '_text';
    stored.add(key + suffix);
    fields.set(key, name + suffix);
  }
  return { texts, fields };
}

/** NaN unless the cell is a number. An export never groups thousands, so a lone mark is the decimal one. */
function numberOf(cell: string, { decimal }: MappingOptions): number {
  const number = parseNumber(cell.trim());
  return number?.unit === '' ? number[decimal ?? (/,[^.]*$/.test(cell) ? 'comma' : 'point')] : Number.NaN;
}
