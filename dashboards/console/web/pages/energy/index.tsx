import { DAY_MS } from '../../../../../core/base/time/units.ts';
import { daysText } from '../../../../../core/history/energy/text.ts';
import type { MeterKey } from '../../../../../core/history/meters.ts';
import { localTime } from '../../../../../core/history/text-formats.ts';
import { METERS } from '../../../../../core/operations/energy.ts';
import { Problems } from '../../chart/index.ts';
import { Card, Empty, Page, Segmented, useDeviceChoices } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { nowMs } from '../../live.ts';
import { setParams, useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { labelIn } from '../../units.ts';
import { isOnlyMeter, Roles } from './roles.tsx';
import { SectionCard } from './section.tsx';

const REFRESH_MS = 60_000;
/** Two date formats for each period: one for the period's title, and one for the labels of its chart's bars. */
const STYLES = {
  day: [{ dateStyle: 'medium' }, { timeStyle: 'short' }],
  month: [{ month: 'short', year: 'numeric' }, { day: 'numeric' }],
  year: [{ year: 'numeric' }, { month: 'short' }],
  custom: [{ dateStyle: 'medium' }, { day: 'numeric', month: 'short', year: '2-digit' }],
} as const;
const PERIODS = Object.entries({ day: 'Day', month: 'Month', year: 'Year', custom: 'Custom' }) as [
  keyof typeof STYLES,
  string,
][];

export function EnergyPage() {
  const { searchParams } = useUrl();
  const period = PERIODS.find(([name]) => name === searchParams.get('period'))?.[0] ?? 'month';
  const date = searchParams.get('date') ?? undefined;
  const [first, last] = ['first', 'last'].map((name) => searchParams.get(name) ?? undefined);
  const query = period === 'custom' ? { from: first, through: last } : { period, date };
  const { data, error, reload } = useGateway(METERS.balance, { query }, REFRESH_MS);
  const [[rows = [], search], isOperator] = [
    useDeviceChoices(data?.meters.map(({ device }) => device) ?? []),
    useIsOperator(),
  ];
  const nameOf = ({ device, metric }: MeterKey): string => {
    const row = rows.find(({ id }) => id === device);
    return row && isOnlyMeter(row, metric) ? row.name : `${row?.name ?? device}: ${labelIn(row, metric)}`;
  };
  const { timeZone = 'UTC', current, previous, toMs = 0 } = data ?? {};
  const format = (style: Intl.DateTimeFormatOptions) => new Intl.DateTimeFormat('en-GB', { ...style, timeZone });
  const [fromMs = 0, secondMs = toMs] = current?.startsMs ?? [];
  const barTitle = format(STYLES[secondMs - fromMs < DAY_MS / 2 ? 'day' : period][1]).format;
  const titleOf = (startMs: number, endMs: number): string =>
    format(STYLES[period][0]).formatRange(startMs, period === 'custom' ? endMs - 1 : startMs);
  const before = titleOf(previous?.startsMs[0] ?? 0, fromMs);
  const dateOf = (timeMs: number): string => localTime(timeMs, timeZone).slice(0, 10);
  const isOver = current?.untilMs === toMs;
  const step = (label: string, timeMs: number | undefined) => (
    <button
      type="button"
      class="quiet"
      aria-disabled={!timeMs}
      onClick={() => timeMs && setParams({ date: dateOf(timeMs) })}
    >
      {label}
    </button>
  );
  const dateInput = (label: string, name: string, value: string | undefined) => (
    <input
      type="date"
      aria-label={label}
      min="2000-01-01"
      value={value}
      onChange={({ currentTarget: { value, validity } }) => validity.valid && setParams({ [name]: value })}
    />
  );
  const choose = (period: string): void =>
    setParams({ period, ...(period === 'custom' && data && { first: dateOf(fromMs), last: dateOf(toMs - 1) }) });
  return (
    <Page title="Energy">
      <div class="energy-period actions" hidden={data?.meters.length === 0}>
        <Segmented label="Period" value={period} options={PERIODS} onChange={choose} />
        {period === 'custom' ? (
          <div class="actions">
            <span>First day {dateInput('First day', 'first', first)}</span>
            <span>Last day, included {dateInput('Last day, included', 'last', last)}</span>
          </div>
        ) : (
          <div class="actions">
            {step('Earlier', previous?.startsMs[0])}
            {dateInput('Date', 'date', date ?? (data && dateOf(nowMs())))}
            {step('Later', isOver ? toMs : undefined)}
          </div>
        )}
        {current && previous && (
          <p>
            <b>{titleOf(fromMs, toMs)}</b>
            {period === 'custom' && ` (${daysText(toMs - fromMs)})`}
            {!isOver && ' so far'}, compared with {before}
            {previous.untilMs < Number(current.startsMs[0]) &&
              ` up to the same ${period === 'day' ? 'time' : 'day and time'}`}{' '}
            ({timeZone})
          </p>
        )}
      </div>
      <Problems error={error} results={data && [data]} />
      {!data && !error && <Empty title="Loading…" />}
      {data?.current.sections.map(({ quantity }, at) => (
        <SectionCard key={quantity} {...data} at={at} nameOf={nameOf} barTitle={barTitle} before={before} />
      ))}
      {data?.meters.length === 0 && (
        <Card>
          <Empty title="No meter has a role yet.">
            {isOperator ? 'Say below' : 'An operator can say'} what each meter measures. This page then shows the past
            too.
          </Empty>
        </Card>
      )}
      {isOperator && (data || error) && (
        <Roles meters={data?.meters ?? []} rows={rows} search={search} nameOf={nameOf} onChange={reload} />
      )}
    </Page>
  );
}
