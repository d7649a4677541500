import { chargeCells, excessText, inWords, LINE_LABELS, moneyText } from '../../../../../core/history/energy/text.ts';
import type { MeterKey } from '../../../../../core/history/meters.ts';
import type { Balance, Line, Section } from '../../../../../core/operations/energy.ts';
import { queryString } from '../../api.ts';
import { AMOUNT, BarPlot } from '../../chart/index.ts';
import { Card } from '../../components/index.ts';
import { metricLabel } from '../../format.ts';
import { useIsOperator } from '../../session.ts';
import { display, unitSystem } from '../../units.ts';

/** The kinds of total, such as energy from the grid, that the bar chart draws, each with the CSS class that colours its bars. */
const LOOKS: Record<string, string> = {
  metered: 'plain',
  grid: 'plain',
  solar: 'solar',
  export: 'exported',
  discharge: 'discharged',
  charge: 'charged',
};
const OUTFLOWS = ['export', 'charge'];

interface Props {
  current: Balance;
  previous: Balance;
  /** The section's index in both `current` and `previous`. */
  at: number;
  /** The previous period's name. */
  before: string;
  nameOf(meter: MeterKey): string;
  barTitle(startMs: number): string;
}

const keyOf = ({ kind, device, metric }: Line): string => [kind, device, metric].join();
const isSure = (notes: string[]): boolean => !notes.some((note) => /partial|late-start|old-scale|doubtful/.test(note));
const money = ({ costs }: Section, part: 'total' | 'standing' | 'credit' = 'total'): string =>
  costs.map((cost) => moneyText(cost[part], cost.currency)).join(' + ');

/** The card for electricity, water or gas. It shows the period's totals and cost, a bar chart over time, and each meter's consumption. */
export function SectionCard({ current, previous, at, before, nameOf, barTitle }: Props) {
  const [own, old] = [current.sections[at]!, previous.sections[at]!];
  const isOperator = useIsOperator();
  const largest = Math.max(...own.lines.map(({ amount }) => amount ?? 0));
  const isCubic = own.unit === 'L' && largest >= 10_000 && unitSystem() === 'metric';
  const { show, symbol } = isCubic ? { show: (litres: number) => litres / 1_000, symbol: 'm³' } : display('', own.unit);
  const text = (amount?: number | null): string =>
    typeof amount === 'number' ? `${AMOUNT.format(show(amount))} ${symbol}` : 'unknown';
  const labelOf = (line: Line): string =>
    line.kind === 'meter'
      ? nameOf(line as MeterKey)
      : line.device
        ? `Rest of ${nameOf(line as MeterKey)}`
        : LINE_LABELS[line.kind];
  const isExcess = ({ kind, amount }: Line): boolean => kind === 'rest' && Number(amount) < 0;
  const compared = (line: Line): string => {
    const other = old.lines.find((each) => keyOf(each) === keyOf(line));
    if (other === undefined || other.amount === null || isExcess(other)) return 'unknown';
    if (!isSure(other.notes)) return `${text(other.amount)} (${inWords(other.notes)})`;
    if (!isSure(line.notes) || line.amount === null || line.amount < 0 || other.amount <= 0) return text(other.amount);
    return `${text(other.amount)} (now ${(line.amount / other.amount - 1).toLocaleString('en', { style: 'percent', signDisplay: 'exceptZero' })})`;
  };
  const [from, to] = [current.startsMs[0]!, current.untilMs].map((timeMs) => new Date(timeMs).toISOString());
  const item = (line: Line) => {
    const { kind, device, metric, amount, depth, notes } = line;
    return (
      <li key={keyOf(line)} style={{ marginLeft: `${Math.min(depth ?? 0, 4)}rem` }}>
        <span>
          {LOOKS[kind] && <i class={LOOKS[kind]} />}
          {kind === 'meter' ? (
            <a href={`/explore${queryString({ device, metric, from, to })}`}>{labelOf(line)}</a>
          ) : (
            labelOf(line)
          )}
        </span>
        <b>{text(isExcess(line) ? null : amount)}</b>
        {depth !== undefined && (
          <i
            class={kind === 'rest' ? 'before' : 'plain'}
            style={{ width: `${(100 * Math.max(0, amount ?? 0)) / (largest || 1)}%` }}
          />
        )}
        {isExcess(line) && <em>{excessText(text(-Number(amount)))}</em>}
        {notes.length > 0 && <em>{inWords(notes)}</em>}
        <small>
          {before}: {compared(line)}
        </small>
      </li>
    );
  };
  const [oldTitles, drawn] = [previous.startsMs.map(barTitle), own.lines.filter(({ kind }) => kind in LOOKS)];
  const bars = current.startsMs.map((startMs, at) => {
    const title = barTitle(startMs);
    const partsOf = (lines: Line[], at: number, isOut = false) =>
      lines.flatMap(({ kind, bars }) =>
        kind in LOOKS && OUTFLOWS.includes(kind) === isOut ? [[LOOKS[kind]!, bars[at]] as const] : [],
      );
    const known = partsOf(old.lines, oldTitles.indexOf(title)).flatMap(([, amount]) => amount ?? []);
    const earlier = known.length > 0 ? known.reduce((one, other) => one + other) : null;
    const details = [
      ...drawn.map((line) => `${labelOf(line)} ${text(line.bars[at])}`),
      ...(oldTitles.includes(title) ? [`${before}, in grey: ${text(earlier)}`] : []),
    ];
    const isPast = startMs < current.untilMs;
    return {
      title,
      number: isPast && drawn[0]?.bars[at] === null ? '?' : '',
      detail: isPast ? details.join(' · ') : 'still to come',
      columns: [[['before', earlier] as const], partsOf(drawn, at), partsOf(drawn, at, true)].filter(
        (parts) => parts[0],
      ),
    };
  });
  const { totals = [], meters = [] } = Object.groupBy(own.lines, ({ depth }) =>
    depth === undefined ? 'totals' : 'meters',
  );
  return (
    <Card title={metricLabel(own.quantity)}>
      <div class="card-body energy">
        <ul class="energy-totals" aria-label="Totals">
          {totals.map(item)}
          <li>
            <span>Cost</span>
            <b>{money(own) || 'unknown'}</b>
            {own.costs.some(({ standing }) => standing) && <small>with {money(own, 'standing')} standing charge</small>}
            {own.costs.some(({ credit }) => credit) && <small>after {money(own, 'credit')} export credit</small>}
            {own.costNotes.length > 0 && <em>{inWords(own.costNotes)}</em>}
            {isOperator && own.costNotes.includes('no-price') && <a href="/settings">Set a price</a>}
            <small>
              {before}: {money(old) || 'unknown'}
              {money(old) && !isSure(old.costNotes) && ` (${inWords(old.costNotes)})`}
            </small>
          </li>
        </ul>
        {own.missing.length > 0 && <em>Readings are missing from {own.missing.map(nameOf).join(', ')}.</em>}
        <BarPlot label={`${metricLabel(own.quantity)} over time`} bars={bars} unit={{ show, symbol }} />
        {own.bill.length > 0 && (
          <>
            <h3>Bill</h3>
            <ul class="energy-meters" aria-label="Bill">
              {own.bill
                .map((line) => chargeCells(line, nameOf))
                .map(([name, detail, cost], at) => (
                  <li key={at}>
                    <span>{name}</span>
                    <b>{cost}</b>
                    <small>{detail}</small>
                  </li>
                ))}
            </ul>
          </>
        )}
        {meters.length > (own.quantity === 'electricity' ? 0 : 1) && (
          <>
            <h3>Largest consumers</h3>
            <ul class="energy-meters" aria-label="Largest consumers">
              {meters.map(item)}
            </ul>
          </>
        )}
      </div>
    </Card>
  );
}
