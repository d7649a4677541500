import { isUnit } from './numbers.ts';

/* Recognizes the header of a table with a row for each day and a column for each time of day, as utilities export load profiles. */

export const DAY_MINUTES = 1_440;
const CLOCK_LABEL =
  /^(\D{0,20}?)(\d\d?)[AB]?(?:[:.h]([0-5]\d)(?::00)?|(?= ?[ap]m))(?: ?([ap])m)?( ?(?:[-–_ ]|to|bis|à) ?\d.{0,20}|\D{0,20})$/i;
const NUMBER_LABEL =
  /^(?:h[her]?|qh?|s?p|k?wh?|hour(?: ending)?|period|interval|stunde|hora|heure)?[ _]?(\d{1,3})(?:h|\D?-\D?\d\d?h?)?$/i;
/** The number of hours, half hours and quarter hours in a day. */
const COUNTS = [24, 48, 96];

export interface Slot {
  column: number;
  /** The start of the interval on the local clock, in minutes after midnight. */
  minute: number;
  /** How many earlier columns have the same time, as in the hour that daylight saving repeats. */
  repeat: number;
}

export interface DayHeader {
  slots: Slot[];
  /** Set if the columns cover a day from midnight in equal steps. */
  stepMinutes: number | undefined;
  labels: 'starts' | 'ends' | 'numbers';
  unit: string;
}

export function dayHeaderOf(cells: readonly string[]): DayHeader | undefined {
  // Four-digit headings such as `0030` are read as times only if together they cover a whole day.
  const compact = clockHeader(cells.map((cell) => cell.replace(/^(\d\d)(\d\d)$/, '$1:$2')));
  return clockHeader(cells) ?? (compact?.stepMinutes ? compact : numberedHeader(cells));
}

/** The columns with a time of day, in order of time. With `wraps`, a time before the first column's is on the next day. */
function clockSlots(cells: readonly string[], wraps: boolean): Slot[] {
  const slots: Slot[] = [];
  for (const [column, cell] of cells.entries()) {
    const [, , hours, minutes = 0, half] = CLOCK_LABEL.exec(cell.replace(/\s+/g, ' ')) ?? [];
    if (hours === undefined || Number(hours) > 24 || /status|quality|flag/i.test(cell)) continue;
    const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (/p/i.test(half) ? 12 : 0);
    let minute = hour * 60 + Number(minutes);
    if (minute === DAY_MINUTES - 1 && slots.at(-1)?.minute !== minute - 1) minute++;
    // The columns may run past midnight, as when the last is `00:00`, or a gas utility's day runs from 06:00 to 06:00.
    const first = wraps ? (slots[0]?.minute ?? -1) : -1;
    if (minute < first || (minute === first && slots.at(-1)?.minute !== first)) minute += DAY_MINUTES;
    slots.push({ column, minute, repeat: slots.filter((slot) => slot.minute === minute).length });
  }
  const isAscending = slots
    .filter(({ repeat }) => repeat === 0)
    .every(({ minute }, at, all) => minute > (all[at - 1]?.minute ?? -1));
  if (isAscending) return slots;
  return wraps ? clockSlots(cells, false) : slots.sort((a, b) => a.minute - b.minute);
}

function clockHeader(cells: readonly string[]): DayHeader | undefined {
  const slots = clockSlots(cells, true);
  const minutes = [...new Set(slots.map(({ minute }) => minute))];
  const [first = 0, step] = [minutes[0], DAY_MINUTES / minutes.length];
  const label = cells[slots[0]?.column ?? 0] ?? '';
  const isRegular = minutes.every((minute, at) => minute === first + at * step);
  // Reject headings that only resemble a day's time columns: a few such as `Temp 07:00` or `0.30` are names of separate metrics.
  if (minutes.length < 3 || (!(isRegular && step <= 60) && !/^\d+:/.test(label))) return undefined;
  const isEnds = isRegular && first === step && step <= 60 && !/\d/.test(CLOCK_LABEL.exec(label)?.[5] ?? '');
  return {
    slots: isEnds ? slots.map((slot) => ({ ...slot, minute: slot.minute - step })) : slots,
    stepMinutes: isEnds || (isRegular && first === 0) ? step : undefined,
    labels: isEnds ? 'ends' : 'starts',
    unit: label.split(/[\s()[\]_]/).find((word) => word !== 'h' && isUnit(word)) ?? '',
  };
}

/** Recognizes numbered columns such as `H1` to `H24`, perhaps with a 25th hour for the day on which daylight saving ends. */
function numberedHeader(cells: readonly string[]): DayHeader | undefined {
  const numbers = cells.map((cell) => Number(NUMBER_LABEL.exec(cell)?.[1]));
  const columns = [...cells.keys()].filter((column) => !Number.isNaN(numbers[column]));
  const count = COUNTS.find((each) => columns.length === each || columns.length === each + each / 24);
  const isCounted = [0, 1].some((first) => columns.every((column, at) => numbers[column] === first + at));
  if (count === undefined || !isCounted) return undefined;
  const stepMinutes = DAY_MINUTES / count;
  const slots = columns.map((column, at) => ({ column, minute: at * stepMinutes, repeat: 0 }));
  return { slots, stepMinutes, labels: 'numbers', unit: '' };
}
