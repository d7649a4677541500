import { minus, type Span, union } from '../../../core/base/time/index.ts';
import { clipped, type TimeRange } from '../../../core/history/index.ts';
import { type Limit, type LogEntry, SIDES } from '../../../core/history/report/index.ts';
import type { Recorded } from '../../../core/hub/records.ts';
import { isTargeted } from '../../../core/protocol/alerts/alert-selection.ts';
import { type DeviceFacts, parseTerm } from '../../../core/protocol/index.ts';
import type { DisplayUnit } from '../../../core/protocol/units/index.ts';
import { selectorOfText } from '../../../migrations/alerts.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import type { Records } from '../../history/index.ts';
import { conditionFor, parseCondition, type Selector, selects } from '../alerts/core/index.ts';
import { checksOn, limitChecks } from '../alerts/index.ts';

/**
 * Caps on the device locations, rule versions, alert limits and silences read for one monthly report, since the work grows with the product
 * of these counts. If a cap is exceeded, the report treats the month's alert limits as unknown.
 */
const READ_MAX = { places: 100, versions: 10_000, limits: 100, silences: 1_000 };

type Period = TimeRange & { by?: string | undefined; endedBy?: string | undefined };
type Metric = TimeRange & { field: string; label: string; unit: DisplayUnit };

const spanOf = ({ fromMs, toMs }: TimeRange): Span => [fromMs, toMs];
const spansOf = (periods: TimeRange[]): Span[] => union([], periods.map(spanOf), Number.POSITIVE_INFINITY);

/**
 * Clips the periods to `other`. Where a start or end is clipped, the user recorded for it (`by` or `endedBy`) is taken from `other` too.
 */
function during<T extends Period>(periods: T[], other: Period): T[] {
  return periods
    .filter(({ fromMs, toMs }) => Math.max(fromMs, other.fromMs) < Math.min(toMs, other.toMs))
    .map((each) => ({
      ...each,
      ...clipped(each, other),
      by: (each.fromMs < other.fromMs ? other : each).by,
      endedBy: (each.toMs > other.toMs ? other : each).endedBy,
    }));
}

/** How a version of a rule applied to a device with these facts. `isDoubtful` if that depends on a fact whose past is unknown. */
function applied(
  { selector: given, checks }: Recorded<'rule'>,
  device: string,
  facts: DeviceFacts,
  entry?: DeviceEntry,
) {
  try {
    const selector: Selector = typeof given === 'string' ? selectorOfText(given) : given;
    const unlogged = ['model', 'firmware', ...(facts.location === undefined && facts.area ? ['location'] : [])];
    const where = selector.where?.filter((term) => !unlogged.includes(parseTerm(term)?.key ?? ''));
    const condition =
      typeof checks === 'string' &&
      conditionFor(parseCondition(checks), device, { factsOf: () => facts, entryOf: () => entry });
    return {
      isCovered: selects(selector, device, facts),
      isDoubtful: where?.length !== selector.where?.length && selects({ ...selector, where }, device, facts),
      checks: typeof checks !== 'string' ? checks : condition ? limitChecks({ when: checks, condition }) : [],
    };
  } catch {
    // A site may send a hub a rule that it cannot parse.
    return undefined;
  }
}

/**
 * The rules as they applied to one device in a month. At a hub, `pasts` has a rule history for each period between a site's restores or
 * reinstallations. `entry` is the device as it is today.
 */
export function rulesOf(pasts: ReturnType<Records['pasts']>, month: TimeRange, entry?: DeviceEntry) {
  const meta = entry?.meta;
  const unknown = minus([spanOf(month)], spansOf(pasts));
  const limited = <T>(all: T[], max: number): T[] => {
    if (all.length > max) unknown.push(spanOf(month));
    return all.slice(0, max);
  };
  const places = pasts.flatMap((past) => {
    const { device, fromMs, toMs } = past;
    unknown.push(...past.unknown.map(([from, to]): Span => [Math.max(from, fromMs), Math.min(to, toMs)]));
    const own = past.places.filter((place) => place.device === device);
    return during(own.length > 0 ? own : ([{ device, fromMs, toMs }] as typeof own), past).map((place) => ({
      ...place,
      past,
    }));
  });
  places.sort((a, b) => a.fromMs - b.fromMs);
  const all = limited(places, READ_MAX.places).flatMap(({ past, ...place }) => {
    const device = place.name ?? place.device;
    const facts = { ...place, area: meta?.area, model: meta?.model, firmware: meta?.software };
    const silences = during(past.silences, place).filter((silence) => isTargeted(silence, device, facts));
    const shared = { device, silences: limited(silences, READ_MAX.silences) };
    return during(past.rules, place).flatMap((rule) => {
      const own = applied(rule, device, facts, entry);
      if (own === undefined) unknown.push(spanOf(rule));
      return own ? { ...rule, ...shared, ...own } : [];
    });
  });
  const versions = limited(all, READ_MAX.versions).sort((a, b) => a.rank - b.rank);

  return {
    /** The device's location at the end of the month; undefined if that is unknown. */
    place: unknown.some(([fromMs, toMs]) => fromMs < toMs && toMs >= month.toMs) ? undefined : places.at(-1),

    /** Omits each event that names no device, unless its rule covered this device. */
    covered: (events: Recorded<'event'>[]) =>
      events.filter(
        ({ notification: { devices, rule, sinceMs, atMs } }) =>
          devices.length > 0 ||
          versions.some((each) => each.name === rule && each.isCovered && each.fromMs <= atMs && sinceMs < each.toMs),
      ),

    /**
     * The alert limits that applied to a metric. A limit set for a physical quantity, such as any temperature, is converted to the metric's
     * present unit. It therefore counts as unknown before `unitSetMs`, when that unit was set.
     */
    limitsOf(metric: Metric, entry: DeviceEntry | undefined, unitSetMs = 0) {
      const found = during(versions, metric).flatMap((version) =>
        checksOn(version.checks, { ...version, metric: metric.field }, entry).flatMap(({ value, ...check }) =>
          value === undefined ? [] : { ...version, ...check, value, rule: version.label ?? version.name },
        ),
      );
      const groups = limited([...Map.groupBy(found, (each) => each.operator + each.value).values()], READ_MAX.limits);
      const limits = groups.map((periods): Limit => {
        const [{ operator, value, rule }, spans] = [periods.at(-1)!, spansOf(periods)];
        return { operator, value, rule, ...(minus([spanOf(metric)], spans).length > 0 && { during: spans }) };
      });
      const changes = edgesOf(groups.flat(), metric, ({ operator, value, rule }) => {
        const limit = `${SIDES[operator]?.toLowerCase()} ${metric.unit.field(value)} ${metric.unit.symbol}`.trim();
        return ['applies', 'no longer applies'].map(
          (verb) => `${metric.label} ${limit}: the limit of “${rule}” ${verb}`,
        );
      }).filter(({ atMs }) => atMs > metric.fromMs);
      const converted = during(found, { fromMs: 0, toMs: unitSetMs }).filter(({ isQuantity }) => isQuantity);
      if (converted.length > 0) changes.push({ atMs: unitSetMs, text: `${metric.label}: the unit was changed` });
      const unsure = during(versions, metric).filter(
        ({ isDoubtful, checks, device }) =>
          isDoubtful && checksOn(checks, { device, metric: metric.field, isCovered: true }, entry).length > 0,
      );
      const doubted = [...converted, ...unsure, ...found.filter(({ isUnproven }) => isUnproven)];
      return { limits, changes, unknown: union(unknown, spansOf(doubted)) };
    },

    silences(): LogEntry[] {
      const found = versions.flatMap(({ name, label = name, silences, ...version }) =>
        during(version.isCovered ? silences.filter(({ rule }) => rule === name) : [], version).map((each) => ({
          ...each,
          label,
        })),
      );
      return edgesOf(found, month, ({ label, between, days, reason }) => {
        const times = between ? ` ${between} ${days ? `on ${days.join(', ')}` : 'daily'}` : '';
        return [
          `“${label}” is silenced${times}${reason ? `: ${reason}` : ''}`,
          `A silence of “${label}”${times} ended`,
        ];
      });
    },
  };
}

/** Log entries for the start and end of each period. Periods with the same text are joined, so a change without effect is not listed. */
function edgesOf<T extends Period>(all: T[], range: TimeRange, wordsOf: (period: T) => string[]): LogEntry[] {
  return [...Map.groupBy(all, (each) => wordsOf(each)[0]).values()].flatMap((periods) => {
    const [began = '', ended = ''] = wordsOf(periods[0]!);
    return spansOf(periods)
      .flatMap(([fromMs, toMs]) => [
        { atMs: fromMs, text: began, by: periods.find((each) => each.fromMs === fromMs)?.by },
        { atMs: toMs, text: ended, by: periods.find((each) => each.toMs === toMs)?.endedBy },
      ])
      .filter(({ atMs }) => atMs < range.toMs);
  });
}
