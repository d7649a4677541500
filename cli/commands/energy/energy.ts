import { printResult, table } from '../../../core/base/command/output.ts';
import {
  chargeCells,
  daysText,
  excessText,
  inWords,
  LINE_LABELS,
  moneyText,
} from '../../../core/history/energy/text.ts';
import { type MeterKey, meterId } from '../../../core/history/meters.ts';
import { localTime } from '../../../core/history/text-formats.ts';
import { METERS, type Section } from '../../../core/operations/energy.ts';
import { callSite } from '../../clients/gateway-api.ts';

type Options = {
  data: string;
  json: boolean;
  period?: 'day' | 'month' | 'year';
  date?: string;
  from?: string;
  to?: string;
  through?: string;
};

export async function showEnergy({ period, date, from, to, through, ...options }: Options): Promise<number> {
  const result = await callSite(options, METERS.balance, { query: { period, date, from, to, through } });
  const { current, toMs, timeZone, warnings, meters } = result;
  const [first, last] = [current.startsMs[0] as number, toMs - 1].map((ms) => localTime(ms, timeZone).slice(0, 10));
  const hint = to ? `\n${to} is not included. To include it, use --through instead of --to.` : '';
  const title = `${first} through ${last}, ${daysText(toMs - Number(current.startsMs[0]))} (${timeZone})${current.untilMs < toMs ? ', so far' : ''}`;
  const text = [title + hint, ...current.sections.flatMap(tablesOf), ...warnings].join('\n\n');
  return printResult(
    options.json,
    result,
    meters[0] ? text : 'No meter has a role. Assign one with `lattice meter set`.',
  );
}

function tablesOf({ quantity, unit, lines, missing, bill, costs, costNotes }: Section): string[] {
  const text = (amount: number): string => `${amount.toLocaleString('en')} ${unit}`;
  const amounts = lines.map(({ kind, depth = 0, amount, notes, ...meter }) => {
    const excess = kind === 'rest' && Number(amount) < 0 ? [excessText(text(-Number(amount)))] : [];
    return [
      '  '.repeat(depth) + (kind === 'meter' ? meterId(meter as MeterKey) : LINE_LABELS[kind]),
      amount === null || excess[0] ? 'unknown' : text(amount),
      inWords([...notes, ...excess]),
    ];
  });
  for (const meter of missing) amounts.push([meterId(meter), '', inWords(['gap'])]);
  const total = costs.map((cost) => moneyText(cost.total, cost.currency)).join(' + ') || 'unknown';
  const charges = [...bill.map((line) => chargeCells(line, meterId)), ['Total', inWords(costNotes), total]];
  return [table([quantity.toUpperCase(), 'AMOUNT', 'NOTES'], amounts), table(['BILL', '', 'COST'], charges)];
}
