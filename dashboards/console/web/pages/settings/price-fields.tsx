/* Field groups that the price form uses more than once. Each edits a `draft`: unsaved values, with numbers kept as the typed text. */
import { SPOT_MINUTES, type Spot, targetId } from '../../../../../core/history/costs/prices.ts';
import { MONTHS, type Rate } from '../../../../../core/history/costs/rates.ts';
import { meterKeyOf } from '../../../../../core/history/meters.ts';
import { WEEKDAYS } from '../../../../../core/protocol/alerts/alert-selection.ts';
import { Picker, TextField } from '../../components/index.ts';
import { FieldError, numberOf, optional } from '../../input.ts';
import { Checklist } from '../alerts/pickers.tsx';

type Options = [id: string, label: string][];
type Editor<Draft> = { name: string; draft: Draft; onChange(part: Partial<Draft>): void };

const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const DATES: Options = Array.from({ length: 366 }, (_, at) => {
  const date = new Date(Date.UTC(2024, 0, 1 + at));
  return [date.toISOString().slice(5, 10), `${MONTHS[date.getUTCMonth()]} ${date.getUTCDate()}`];
});

export const rateDraft = ({ from = '', to = '', amount, days, season }: Partial<Rate> = {}) => ({
  from,
  to,
  amount: String(amount ?? ''),
  days: DAYS.filter((_, at) => days?.includes(WEEKDAYS[at]!) !== false),
  first: season?.from ?? '',
  last: season?.to ?? '',
});
type RateDraft = ReturnType<typeof rateDraft>;

export function rateOf(name: string, { from, to, amount, days, first, last }: RateDraft): Rate {
  if (days.length === 0) throw new FieldError(name, 'Choose at least one day.');
  if (first && !last) throw new FieldError(name, 'Choose the last day of its season.');
  const some = days.length < DAYS.length ? WEEKDAYS.filter((_, at) => days.includes(DAYS[at]!)) : undefined;
  return {
    from,
    to,
    amount: numberOf(name, amount),
    days: some,
    season: first ? { from: first, to: last } : undefined,
  };
}

export function RateFields({ name, draft, onChange }: Editor<RateDraft>) {
  // A rate without an amount is removed.
  const required = draft.amount !== '';
  return (
    <fieldset class="price-row price-part" aria-label={`${name} and its times`}>
      <TextField label={name} name="rates" value={draft.amount} onInput={(amount) => onChange({ amount })} />
      <TextField
        label="Starts"
        type="time"
        required={required}
        value={draft.from}
        onInput={(from) => onChange({ from })}
      />
      <TextField label="Ends" type="time" required={required} value={draft.to} onInput={(to) => onChange({ to })} />
      <Checklist label="Days" all={DAYS} checked={draft.days} onChange={(days) => onChange({ days })} />
      <Picker
        label="Season from"
        value={draft.first}
        options={[['', 'All year'], ...DATES]}
        onChange={(first) => onChange({ first })}
      />
      {draft.first && (
        <Picker label="Last day" value={draft.last} options={DATES} onChange={(last) => onChange({ last })} />
      )}
    </fieldset>
  );
}

export const spotDraft = (spot: Spot | undefined, per: string) => ({
  id: spot ? targetId(spot) : '',
  minutes: String(spot?.minutes ?? ''),
  unit: spot ? `${spot.cents ? 'cents' : ''}/${spot.per ?? per}` : '',
  factor: String(spot?.factor ?? ''),
});
type SpotDraft = ReturnType<typeof spotDraft>;

export function spotOf(name: string, { id, minutes, unit, factor }: SpotDraft): Spot | undefined {
  if (id === '') return undefined;
  if (!minutes || !unit) throw new FieldError(name, 'Choose its unit, and how often it changes.');
  const [cents, per] = unit.split('/');
  const scale = { per, cents: cents ? true : undefined, factor: optional(numberOf, 'Multiplied by', factor) };
  return { ...meterKeyOf(id), minutes: Number(minutes) as Spot['minutes'], ...scale };
}

export function SpotFields(props: Editor<SpotDraft> & { metrics: Options; units: string[]; currency: string }) {
  const { name, draft, onChange } = props;
  const units = props.units.flatMap(
    (unit): Options => [
      [`/${unit}`, `${props.currency.toUpperCase()}/${unit}`],
      [`cents/${unit}`, `cents/${unit}`],
    ],
  );
  const slots: Options = SPOT_MINUTES.map((minutes) => [String(minutes), `${minutes} minutes`]);
  return (
    <fieldset class="price-row price-part" aria-label={`${name} and its unit`}>
      <Picker
        label={name}
        hint="A device reports it. It is added to the fixed amount."
        value={draft.id}
        options={[['', 'None'], ...props.metrics]}
        onChange={(id) => onChange({ id })}
      />
      {draft.id && (
        <>
          <Picker label="Given in" value={draft.unit} options={units} onChange={(unit) => onChange({ unit })} />
          <Picker
            label="Changes every"
            value={draft.minutes}
            options={slots}
            onChange={(minutes) => onChange({ minutes })}
          />
          <TextField
            label="Multiplied by"
            hint="1.19 adds 19% tax"
            value={draft.factor}
            onInput={(factor) => onChange({ factor })}
          />
        </>
      )}
    </fieldset>
  );
}
