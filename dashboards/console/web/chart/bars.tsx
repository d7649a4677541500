import { localTime } from '../../../../core/history/text-formats.ts';
import type { Consumption } from '../../model/history.ts';
import { api, queryString } from '../api.ts';
import { shown } from '../format.ts';
import { nowMs } from '../live.ts';
import { boundsOf, type PlotProps, useChartData } from './history.ts';
import { Problems } from './warnings.tsx';

const DAY_MS = 86_400_000;
const REFRESH_MS = 60_000;
/** The first period that gives at most this many bars is used. */
const BARS_MAX = 65;
const PERIODS = [
  { every: '5m', name: '5 minutes', widthMs: 300_000, style: { timeStyle: 'short' } },
  { every: '1h', name: 'hour', widthMs: 3_600_000, style: { timeStyle: 'short' } },
  { every: '1d', name: 'day', widthMs: DAY_MS, style: { day: 'numeric', month: 'short' } },
  { every: '1mo', name: 'month', widthMs: (365 * DAY_MS) / 12, style: { month: 'short', year: '2-digit' } },
] as const;
const AMOUNT = new Intl.NumberFormat('en', {
  maximumFractionDigits: 2,
  maximumSignificantDigits: 3,
  roundingPriority: 'morePrecision',
});
const SHORT = new Intl.NumberFormat('en', {
  maximumFractionDigits: 1,
  maximumSignificantDigits: 3,
  roundingPriority: 'morePrecision',
});

/** A counter's consumption in each period of the site's time zone, with its number. */
export function Bars({ device, metric, range, unit, label, isCompared }: PlotProps & { device: string }) {
  const spanMs = 'spanMs' in range ? range.spanMs : range.toMs - range.fromMs;
  const { every, name, widthMs, style } = PERIODS.find((each) => spanMs / each.widthMs <= BARS_MAX) ?? PERIODS[3];
  const shiftMs = Math.round(Math.max(1, Math.round(spanMs / widthMs)) * widthMs);
  const { data, error } = useChartData(
    [device, metric, range, isCompared],
    'spanMs' in range ? REFRESH_MS : undefined,
    (signal) => {
      const bounds = boundsOf(range);
      // The gateway extends the range to whole periods, so 7 days are today and the 6 before.
      const fromMs = 'spanMs' in range ? Math.round(bounds.toMs - shiftMs + widthMs) - 1 : bounds.fromMs;
      const load = (backMs: number): Promise<Consumption> =>
        api(
          `/api/history/consumption${queryString({ device, metric, every, fromMs: Math.max(0, fromMs - backMs), toMs: Math.max(1, bounds.toMs - backMs) })}`,
          { signal },
        );
      return Promise.all(isCompared ? [load(0), load(shiftMs)] : [load(0)]);
    },
  );
  const [{ periods = [], timeZone = 'UTC' } = {}, previous] = data ?? [];
  const withSymbol = (amount: number): string => `${AMOUNT.format(amount)} ${shown(metric, 0, unit).symbol}`.trimEnd();
  const daysAgo = (timeMs: number): number =>
    [nowMs(), timeMs]
      .map((each) => Date.parse(localTime(each, timeZone).slice(0, 10)) / DAY_MS)
      .reduce((now, then) => now - then);
  const dates = new Intl.DateTimeFormat('en-GB', { ...style, timeZone });
  const bars = periods.map(([timeMs, amount, notes]) => ({
    title: (every === '1d' && ['Today', 'Yesterday'][daysAgo(timeMs)]) || dates.format(timeMs),
    amount,
    notes,
    before: previous?.periods.find(([startMs]) => Math.abs(startMs + shiftMs - timeMs) < widthMs / 2)?.[1],
  }));
  const max = Math.max(...bars.flatMap(({ amount, before = 0 }) => [amount, before])) || 1;
  const total = (all: Consumption['periods']): string => withSymbol(all.reduce((sum, [, amount]) => sum + amount, 0));
  const noted = [
    ...Map.groupBy(
      bars.filter(({ notes }) => notes),
      ({ notes }) => notes,
    ),
  ];
  const span = (all: typeof bars): string =>
    all.length > 3 ? `${all.length} bars` : all.map(({ title }) => title).join(', ');
  return (
    <div class="plot-frame">
      <Problems error={error} results={data} />
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the list */}
      <ol class="bars" aria-label={`${label} per ${name}, newest first`} tabIndex={0}>
        {bars.toReversed().map(({ title, amount, notes, before }, at) => (
          <li key={at} title={before === undefined ? undefined : `Previous period: ${withSymbol(before)}`}>
            <span>{title}</span>
            <div>
              {before !== undefined && <i class="before" style={{ height: `${(100 * before) / max}%` }} />}
              <i style={{ height: `${(100 * amount) / max}%` }} />
            </div>
            <b>
              {SHORT.format(amount)}
              {notes && '*'}
            </b>
          </li>
        ))}
        {bars.length === 0 && (
          <li class="note">{data ? 'Consumption needs two readings.' : error ? 'No history.' : 'Loading…'}</li>
        )}
      </ol>
      {bars.length > 0 && (
        <ul class="legend">
          <li>
            {bars.map(
              ({ title, amount }) =>
                /^(Today|Yesterday)$/.test(title) && (
                  <b key={title}>
                    {title} {withSymbol(amount)} ·{' '}
                  </b>
                ),
            )}
            total {total(periods)} since {dates.format(periods[0]?.[0])} · per {name}, {timeZone}
          </li>
          {previous && (
            <li>
              Previous period, in grey:{' '}
              {previous.periods.length > 0 ? `total ${total(previous.periods)}` : 'no readings'}
            </li>
          )}
          {noted.length > 0 && <li>* {noted.map(([notes, all]) => `${span(all)}: ${notes}`).join(' · ')}</li>}
        </ul>
      )}
    </div>
  );
}
