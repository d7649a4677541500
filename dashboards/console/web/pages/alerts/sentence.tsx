import { useMemo, useState } from 'preact/hooks';
import {
  COMPARISON,
  RELATIONS,
  stateIndex,
  TRENDS,
  type Trend,
  trendOf,
  trendText,
  unquoted,
  type Wording,
} from '../../../../../core/protocol/units/conditions.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { Picker, TextField } from '../../components/index.ts';
import { statesIn } from '../../components/pickers.tsx';
import { withUnit } from '../../format.ts';
import { numberOf } from '../../input.ts';
import { unitIn, unitSystem } from '../../units.ts';
import { firstCondition, mainSubject, SILENT, subjectFor } from './suggestions.ts';
import { rowsFor, wordingOf } from './wording.ts';

type Option = readonly [value: string, label: string];

const QUANTITIES = ['temperature', 'humidity', 'co2', 'moisture', 'pressure', 'illuminance', 'power', 'battery'];
const OPERATORS = Object.entries(RELATIONS).map(([sign, words]): Option => [sign, words || 'exactly']);
const SOURCES: Option[] = [
  ['', 'One number'],
  ['@', "Each device's own limit"],
];
export const DURATIONS: Record<string, string> = {
  0: 'no time at all',
  '1 min': '1 minute',
  '5 min': '5 minutes',
  '10 min': '10 minutes',
  '30 min': '30 minutes',
  '1 h': '1 hour',
  '3 h': '3 hours',
  '1 d': '1 day',
};

const SPANS: Option[] = [
  ['5m', '5 minutes'],
  ['10m', '10 minutes'],
  ['30m', '30 minutes'],
  ['1h', '1 hour'],
  ['3h', '3 hours'],
  ['1d', '1 day'],
  ['7d', '1 week'],
];

interface Props {
  /**
   * The rule's condition: `silent` (the device stops reporting), or one comparison such as `temperature > 5` or
   * `change(weight, 1h) < -2`. The limit is in the unit in
   * which readings are stored, which may differ from the displayed unit.
   */
  when: string;
  devices: readonly string[];
  duration: string;
  rows: readonly DeviceRow[];
  onChange: (change: { when?: string; devices?: string; for?: string }) => void;
}

/** The fields of "when Cold room is above 5 °C for 10 minutes". */
export function Sentence({ when, devices, duration, rows, onChange }: Props) {
  const covered = useMemo(() => rowsFor(devices, rows), [devices.join(), rows]);
  const row = rows.find(({ id }) => id === devices.join());
  const trend = trendOf(when);
  const [, subject = mainSubject(row), operator = '>', value = ''] = trend
    ? [when, trend.subject, trend.kind === 'meanBelow' ? '<' : '>', trend.value]
    : (COMPARISON.exec(when) ?? []);
  const { unit: ofValues, words } = wordingOf(unquoted(subject), covered);
  const isChange = (kind = ''): boolean => kind in TRENDS && !kind.startsWith('mean');
  const unit = isChange(trend?.kind) ? { ...ofValues, ...ofValues.difference } : ofValues;
  const withLimit = (limit: string): string =>
    trend ? trendText({ ...trend, value: limit }) : `${subject} ${operator} ${limit}`;
  const state = words && operator === '==' ? ['false', 'true'][stateIndex(value)] : undefined;
  const test = when === SILENT ? SILENT : (trend?.kind ?? state ?? operator);
  const hasLimit = trend !== undefined || test === operator;
  const isOrdered = hasLimit && trend?.kind !== 'fall' && /[<>]/.test(operator);
  const isNumber = !words && !covered.some(({ values }) => typeof values[unquoted(subject)] === 'string');
  const isOwn = isOrdered && value.startsWith('@');
  const tests = [
    ...(words?.map((word, at): Option => [String(at === 1), word]) ?? []),
    ...OPERATORS.filter(([sign]) => !words || sign === test),
    ...(isNumber || trend ? Object.entries(TRENDS) : []),
    [SILENT, 'not reporting'] as const,
  ];
  const subjects = useMemo(() => {
    const metrics = [...new Set(covered.flatMap(({ values }) => Object.keys(values)))].sort().map(subjectFor);
    const quantities = QUANTITIES.map((name) => `any ${name}`);
    const all = row ? [...metrics, ...quantities] : [...quantities, ...metrics];
    return all.map((each): Option => [each, wordingOf(unquoted(each), covered).label]);
  }, [covered]);
  // Keeps the limit as the user typed it, and shows that text for as long as it matches the stored value.
  const [typed, setTyped] = useState<{ text: string; key: string; error: string | undefined }>();
  const keyOf = (stored: string): string => `${stored} ${unit.show(1)}`;
  const own = typed?.key === keyOf(value) ? typed : undefined;
  const shown = value !== '' && Number.isFinite(+value) ? unit.field(+value) : undefined;
  const type = (text: string): void => {
    const { stored, error } = limitOf(text, operator, unit);
    setTyped({ text, key: keyOf(stored), error });
    onChange({ when: withLimit(stored) });
  };
  /** Returns the condition for another metric. It keeps the limit only if the new metric has the same unit. */
  const movedTo = (next: string, among: readonly DeviceRow[]): string => {
    const to = wordingOf(unquoted(next), among);
    const isAlike = to.unit.symbol === unit.symbol && String(to.words) === String(words);
    const isKept = isAlike && (unit.symbol !== '' || next === subject);
    if (trend && !to.words) return trendText({ ...trend, subject: next, value: isKept ? value : '' });
    if (!isKept) return firstCondition(next, among);
    return `${next} ${operator} ${shown === undefined || to.unit.show(1) === unit.show(1) ? value : to.unit.store(shown)}`;
  };
  const chooseDevice = (id: string): void => {
    const next = rows.find((each) => each.id === id);
    if (!next || when === SILENT) onChange({ devices: id, when });
    else {
      const named = unquoted(value === '' ? subject : subject.replace(/^any /, ''));
      const reading = Object.hasOwn(next.values, named) ? subjectFor(named) : mainSubject(next);
      onChange({ devices: id, when: movedTo(reading, [next]) });
    }
  };
  const chooseTest = (next: string): void => {
    // The limit of a change means nothing as that of a value.
    const kept = isChange(next) !== isChange(test) || (isOwn && /^(?:[=!]=|fall)$/.test(next)) ? '' : value;
    const span = trend?.span ?? (isChange(next) ? '1h' : '10m');
    if (next in TRENDS)
      onChange({
        when: trendText({ kind: next as Trend['kind'], subject, value: kept, span }),
        ...(!trend && { for: '0' }),
      });
    else
      onChange({
        when: next === SILENT ? SILENT : next in RELATIONS ? `${subject} ${next} ${kept}` : `${subject} == ${next}`,
      });
  };
  return (
    <>
      <div class="rule-row">
        <Picker
          label="When"
          value={devices.join(', ')}
          options={[['', 'Any sensor'], ...rows.flatMap(({ id, name, isHub }) => (isHub ? [] : [[id, name] as const]))]}
          onChange={chooseDevice}
        />
        {when !== SILENT && (
          <Picker
            label="Reading"
            hint={row && currentOf(row, unquoted(subject).replace(/^any /, ''))}
            value={subject}
            options={subjects}
            onChange={(next) => onChange({ when: movedTo(next, covered) })}
          />
        )}
      </div>
      <div class="rule-row">
        <Picker label="Is" value={test} options={tests} onChange={chooseTest} />
        {/* It has no `inputmode`, since an iPhone's number pads lack a minus sign. */}
        {isOwn && (
          <TextField
            label="Attribute"
            hint={`Holds each device's number${unit.show(1) === 1 ? unit.symbol && `, in ${unit.symbol}` : ` with its unit, such as 40 ${unit.symbol}`}`}
            value={value.slice(1)}
            onInput={(key) => onChange({ when: withLimit(`@${key.replace(/[^\p{L}\p{N}_]/gu, '')}`) })}
          />
        )}
        {hasLimit && !isOwn && (
          <TextField
            label="Limit"
            hint={unit.symbol || (unitSystem() === 'us' && 'In the stored unit, not converted')}
            error={own?.error}
            value={own?.text ?? String(shown ?? value)}
            onInput={type}
          />
        )}
        {trend && (
          <Picker
            label={isChange(test) ? 'Within' : 'Over'}
            value={trend.span}
            options={SPANS}
            onChange={(span) => onChange({ when: trendText({ ...trend, span }) })}
          />
        )}
        <Picker
          label="For"
          value={duration || (when === SILENT ? '' : '0')}
          options={Object.entries(DURATIONS).with(0, when === SILENT ? ['', 'the default time'] : ['0', DURATIONS[0]!])}
          onChange={(next) => onChange({ for: next })}
        />
      </div>
      {isOrdered && (isOwn || !row) && (
        <Picker
          label="Compared with"
          value={isOwn ? '@' : ''}
          options={SOURCES}
          onChange={(mark) => onChange({ when: withLimit(mark && (operator.startsWith('>') ? '@max' : '@min')) })}
        />
      )}
    </>
  );
}

function currentOf(row: DeviceRow, metric: string): string | undefined {
  if (!Object.hasOwn(row.values, metric)) return row.lastSeenMs === null ? 'No reading yet' : undefined;
  if (row.roles?.[metric] === 'event') return 'An event: you are notified each time that it happens';
  const isFresh = row.state === 'online' && !row.older?.includes(metric);
  return `${isFresh ? 'Now' : 'Last known:'} ${withUnit(metric, row.values[metric]!, unitIn(row, metric), statesIn(row, metric))}`;
}

function limitOf(text: string, operator: string, unit: Wording['unit']): { stored: string; error?: string } {
  try {
    return { stored: /^\s*[-−]?$/.test(text) ? '' : String(unit.store(numberOf('Limit', text, unit.symbol))) };
  } catch (error) {
    if (/[<>]/.test(operator) || unit.symbol) return { stored: '', error: (error as Error).message };
    return { stored: /^\w+$/.test(text) ? text : `"${unquoted(text)}"` };
  }
}
