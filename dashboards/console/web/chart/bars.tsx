import { DAY_MS } from '../../../../core/base/time/units.ts';
import { costText } from '../../../../core/history/costs/prices.ts';
import { NOTES } from '../../../../core/history/energy/text.ts';
import { localTime } from '../../../../core/history/text-formats.ts';
import type { Consumption } from '../../model/history.ts';
import { api, queryString } from '../api.ts';
import { nowMs } from '../live.ts';
import { useSite } from '../site.ts';
import { display } from '../units.ts';
import { type Bar, BarPlot } from './bar-plot.tsx';
import { type Bounds, barsOf } from './figures.ts';
import { boundsOf, type PlotProps, useChartData } from './history.ts';
import { Problems } from './warnings.tsx';

const REFRESH_MS = 60_000;
export const AMOUNT = new Intl.NumberFormat('en', {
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
export function Bars({
  device,
  metric,
  range,
  unit,
  label,
  isCompared,
  period = 'this period',
}: PlotProps & { device: string }) {
  const { every, name, widthMs, style, shiftMs, query } = barsOf(range);
  const site = useSite();
  const read = (bounds: Bounds, signal: AbortSignal): Promise<Consumption> =>
    api(`/api/history/consumption${queryString({ site, device, metric, ...query, ...bounds, cost: true })}`, {
      signal,
    });
  const { data, error } = useChartData(
    [device, metric, range, isCompared],
    'spanMs' in range ? REFRESH_MS : undefined,
    (signal) => {
      const { fromMs, toMs } = boundsOf(range);
      const load = (backMs: number): Promise<Consumption> =>
        read({ fromMs: Math.max(0, fromMs - backMs), toMs: Math.max(1, toMs - backMs) }, signal);
      return Promise.all(isCompared ? [load(0), load(shiftMs)] : [load(0)]);
    },
  );
  const [{ periods = [], timeZone = 'UTC', costs, lacksPrice } = {}, previous] = data ?? [];
  const priced = costs?.filter(([cost]) => cost !== null) ?? [];
  const applied = new Set(priced.flatMap(([, , price]) => String(price).split(' ')));
  const { show, symbol } = display(metric, unit).difference;
  const withSymbol = (amount: number | null): string =>
    amount === null ? 'unknown' : `${AMOUNT.format(show(amount))} ${symbol}`.trimEnd();
  const daysAgo = (timeMs: number): number =>
    [nowMs(), timeMs]
      .map((each) => Date.parse(localTime(each, timeZone).slice(0, 10)) / DAY_MS)
      .reduce((now, then) => now - then);
  const dates = new Intl.DateTimeFormat('en-GB', { ...style, timeZone });
  const dayName = (timeMs: number): string | undefined =>
    every === '1d' ? ['Today', 'Yesterday'][daysAgo(timeMs)] : undefined;
  const bars = periods.map(([timeMs, amount, notes, imported, exported], at) => ({
    cost: costs && costText(costs.slice(at, at + 1)),
    timeMs,
    title: dayName(timeMs) ?? dates.format(timeMs),
    amount,
    notes,
    height: Math.max(0, imported ?? amount ?? 0),
    exported,
    before: previous?.periods.find(([startMs]) => Math.abs(startMs + shiftMs - timeMs) < widthMs / 2),
  }));
  const heightOf = (period?: Consumption['periods'][number]): number => Math.max(0, period?.[3] ?? period?.[1] ?? 0);
  const sum = (all: Consumption['periods'], cell: 1 | 3 | 4): number | null =>
    all.some((period) => period[cell] === null) ? null : all.reduce((sum, period) => sum + (period[cell] ?? 0), 0);
  const total = (all: Consumption['periods']): string => withSymbol(sum(all, 1));
  const flows = (imported: number | null, exported: number | null): string =>
    `Imported ${withSymbol(imported)}, exported ${withSymbol(exported)}`;
  const eachNote = bars.flatMap((bar) =>
    bar.notes && bar.amount !== null ? bar.notes.split(' ').map((notes) => ({ ...bar, notes })) : [],
  );
  const noted = [...Map.groupBy(eachNote, ({ notes }) => notes)];
  // Omits the warning about a metric's kind, which names a command-line flag. The chart shows its own wording instead.
  const results = data?.map(({ warnings = [] }) => ({ warnings: warnings.filter((text) => !text.includes('--kind')) }));
  const span = (all: typeof bars): string =>
    all.length > 3 ? `${all.length} bars` : all.map(({ title }) => title).join(', ');
  const plotted = ({ title, amount, notes, height, exported, before, cost }: (typeof bars)[number]): Bar => ({
    title,
    number: amount === null ? '?' : SHORT.format(show(amount)) + (notes && '*'),
    detail: [
      withSymbol(amount) + (notes && '*'),
      cost,
      exported !== undefined && flows(height, exported),
      before && `before: ${withSymbol(before[1])}`,
    ]
      .filter(Boolean)
      .join(' · '),
    columns: [
      before && (['before', heightOf(before)] as const),
      [notes && notes !== 'partial' ? 'noted' : 'plain', height] as const,
      exported !== undefined && (['exported', exported] as const),
    ].flatMap((part) => (part ? [[part]] : [])),
  });
  return (
    <div class="plot-frame">
      <Problems error={error} results={results} />
      {bars.some(({ notes }) => /unknown-kind|doubtful/.test(notes)) && (
        <p class="fault" role="alert">
          <b>These readings do not rise like a meter's.</b> On the device's page, choose their kind of number under
          Settings, Metrics, Adjust.
        </p>
      )}
      <BarPlot
        label={`${label} per ${name}`}
        bars={bars.map(plotted)}
        unit={{ show, symbol }}
        empty={data ? 'Consumption needs two readings.' : error ? 'No history.' : 'Loading…'}
      />
      {bars.length > 0 && (
        <ul class="legend">
          <li>
            {bars.map(
              ({ timeMs, title, amount }) =>
                dayName(timeMs) && (
                  <b key={title}>
                    {title} {withSymbol(amount)} ·{' '}
                  </b>
                ),
            )}
            total {total(periods)} since {dates.format(periods[0]?.[0])} · per {name}, {timeZone}
          </li>
          {lacksPrice && !costs && <li>No cost, as this period has no price.</li>}
          {costs && (
            <li>
              <b>{`Cost of ${period}: ${costText(costs) ?? 'unknown'}`}</b>
              {priced.length < costs.length &&
                `. No price or no amount for ${span(bars.filter(({ cost }) => !cost))}; the others cost ${costText(priced)}`}{' '}
              at the {[...applied].join(' and the ').replace('own', "meter's own")} price
            </li>
          )}
          {bars[0]?.exported !== undefined && (
            <li>{flows(sum(periods, 3), sum(periods, 4))}, in orange. The figures above are net.</li>
          )}
          {previous && (
            <li>
              Previous period, in grey:{' '}
              {previous.periods.length > 0 ? `total ${total(previous.periods)}` : 'no readings'}
            </li>
          )}
          {noted.length > 0 && (
            <li>* {noted.map(([notes, all]) => `${span(all)}: ${NOTES[notes] ?? notes}`).join(' · ')}</li>
          )}
        </ul>
      )}
    </div>
  );
}
