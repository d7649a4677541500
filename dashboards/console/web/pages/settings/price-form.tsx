import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import {
  keptUnit,
  type Price,
  pricesAround,
  QUANTITIES,
  STANDING_PERIODS,
  targetId,
  targetOf,
  UNITS_OF,
  unitsFor,
} from '../../../../../core/history/costs/prices.ts';
import { RATES_MAX } from '../../../../../core/history/costs/rates.ts';
import { meterKeyOf } from '../../../../../core/history/meters.ts';
import { PRICES } from '../../../../../core/operations/prices.ts';
import { displayUnit } from '../../../../../core/protocol/units/display.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { FormDialog, Picker, TextField } from '../../components/index.ts';
import { FieldError, numberOf } from '../../input.ts';
import { nowMs } from '../../live.ts';
import { unitIn } from '../../units.ts';
import { RateFields, rateDraft, rateOf, SpotFields, spotDraft, spotOf } from './price-fields.tsx';

interface Props {
  price: Partial<Price> & { revision?: string | undefined };
  prices: Price[];
  rows: DeviceRow[];
  search: ComponentChildren;
  /** Keeps the device among the rows, since its unit is needed. */
  onChoose(device: string | undefined): void;
  nameOf(price: Partial<Price>): string;
  onSaved(): void;
  onClose(): void;
}

const HINTS = {
  water: 'For meters with the role Water, or named for water or irrigation.',
  gas: 'For meters with the role Gas, or named for gas.',
  electricity: 'For all energy meters, except those for gas, heat, solar power or export.',
};
const CLOCKS: [string, string][] = [
  ['', 'Local time'],
  ['winter', 'Winter time all year'],
];
const BY_ROLE = ['', 'As on the Energy page'] as const;

export function PriceForm({ price, prices, rows, search, onChoose, nameOf, onSaved, onClose }: Props) {
  const { from = '', currency = '', per = '', amount = '' } = price;
  const [form, setForm] = useState({
    target: targetId(price),
    from,
    currency,
    per,
    amount: String(amount),
    clock: price.winterTime ? 'winter' : '',
    standing: String(price.standing?.amount ?? ''),
    period: price.standing?.per ?? '',
    credit: String(price.credit?.amount ?? ''),
    meter: price.meter ? targetId(price.meter) : '',
    exporter: price.credit?.meter ? targetId(price.credit.meter) : '',
  });
  const [rates, setRates] = useState((price.rates ?? []).map(rateDraft));
  const [spots, setSpots] = useState({
    'Market price': spotDraft(price.spot, per),
    'Market price for export': spotDraft(price.credit?.spot, per),
  });
  const [isFull, setIsFull] = useState(Boolean(price.spot || price.standing || price.credit || price.meter));
  const edit = (key: keyof typeof form) => (value: string) => setForm((old) => ({ ...old, [key]: value }));
  const named = (id: string): [string, string] => [id, nameOf(targetOf(id))];
  const [counters = [], gauges = []] = ['counter', 'gauge'].map((wanted) =>
    rows
      .flatMap((row) =>
        orderMetrics(row).flatMap(({ metric, kind }) => (kind === wanted ? targetId({ device: row.id, metric }) : [])),
      )
      .map(named),
  );
  const targets = [...QUANTITIES.map(named), ...counters];
  const choose = (target: string): void => {
    onChoose(targetOf(target).device);
    setForm({ ...form, target, per: '', meter: '' });
  };
  const { quantity, device, metric = '' } = targetOf(form.target);
  const row = rows.find(({ id }) => id === device);
  const units = quantity ? UNITS_OF[quantity] : unitsFor(displayUnit('metric', metric, unitIn(row, metric)).symbol);
  const start = form.from || `${new Date(nowMs()).toISOString().slice(0, 7)}-01`;
  const unit = form.per || (keptUnit(pricesAround(prices, form.target, start)) ?? (units[0] as string));
  const save = async () => {
    const [spot, creditSpot] = Object.entries(spots).map(([name, draft]) => spotOf(name, draft));
    const [meter, exporter] = [form.meter, form.exporter].map((id) => (id ? meterKeyOf(id) : undefined));
    const credit = { amount: numberOf('Export credit', form.credit || '0'), spot: creditSpot, meter: exporter };
    // A changed price shows all its terms, so an empty one is ended. An added price leaves those to the gateway, which keeps them.
    const none = price.amount === undefined ? undefined : null;
    const timed = rates.flatMap((rate, at) => (rate.amount ? rateOf(`Rate ${at + 1}`, rate) : []));
    const period = STANDING_PERIODS.find((each) => each === form.period);
    if (form.standing && !period) throw new FieldError('Each', 'Choose the period of the standing charge.');
    const body = {
      ...targetOf(form.target),
      from: form.from || undefined,
      currency: form.currency || undefined,
      per: unit,
      amount: numberOf('Price', form.amount),
      rates: timed.length > 0 ? timed : none,
      winterTime: timed.length > 0 ? form.clock !== '' : none,
      spot: spot ?? none,
      meter: meter ?? none,
      standing: form.standing && period ? { amount: numberOf('Standing charge', form.standing), per: period } : none,
      credit: form.credit || creditSpot ? credit : none,
    };
    // With another counter or date, the form adds a price.
    const revision = body.from === price.from && form.target === targetId(price) ? price.revision : undefined;
    await gateway(PRICES.set, { query: { revision }, body }).then(onSaved);
  };
  const spotFields = (name: keyof typeof spots) => (
    <SpotFields
      {...{ name, units, draft: spots[name], metrics: gauges, currency: form.currency }}
      onChange={(part) => setSpots((old) => ({ ...old, [name]: { ...old[name], ...part } }))}
    />
  );
  const addRate = () => setRates([...rates, rateDraft()].slice(0, RATES_MAX));
  return (
    <FormDialog title="Set a price" submitLabel="Save" onSubmit={save} onClose={onClose}>
      {search}
      <Picker label="For" hint={quantity && HINTS[quantity]} value={form.target} options={targets} onChange={choose} />
      <div class="price-row">
        <TextField label="Price" name="amount" value={form.amount} onInput={edit('amount')} />
        <TextField
          label="Currency"
          hint="Such as EUR. Empty for that of the other prices."
          value={form.currency}
          onInput={edit('currency')}
        />
        <Picker label="Per" value={unit} options={units.map((each) => [each, each])} onChange={edit('per')} />
      </div>
      <TextField
        label="From"
        type="date"
        hint="Empty for the first of this month."
        value={form.from}
        onInput={edit('from')}
      />
      {rates.map((rate, at) => (
        <RateFields
          key={at}
          name={`Rate ${at + 1}`}
          draft={rate}
          onChange={(part) => setRates((old) => old.with(at, { ...old[at]!, ...part }))}
        />
      ))}
      {rates.length > 0 && (
        <>
          <p class="hint">
            The first matching rate applies. Equal times mean all day. Days end at midnight: Friday night's early hours
            are Saturday's. An empty rate is removed.
          </p>
          <Picker label="Times are in" value={form.clock} options={CLOCKS} onChange={edit('clock')} />
        </>
      )}
      <button type="button" class="quiet" onClick={addRate}>
        Add a rate by time, day or season
      </button>
      <details open={isFull} onToggle={(event) => setIsFull(event.currentTarget.open)}>
        <summary>Market price, standing charge and export</summary>
        <div class="form">
          {spotFields('Market price')}
          <div class="field-row">
            <TextField label="Standing charge" value={form.standing} onInput={edit('standing')} />
            <Picker
              label="Each"
              value={form.period}
              options={STANDING_PERIODS.map((each) => [each, each])}
              onChange={edit('period')}
            />
          </div>
          {quantity && (
            <Picker label="Main meter" value={form.meter} options={[BY_ROLE, ...counters]} onChange={edit('meter')} />
          )}
          <TextField
            label="Export credit"
            hint={`What each ${unit} earns.`}
            value={form.credit}
            onInput={edit('credit')}
          />
          {spotFields('Market price for export')}
          <Picker
            label="Export meter"
            value={form.exporter}
            options={[quantity ? BY_ROLE : ['', 'The same meter'], ...counters]}
            onChange={edit('exporter')}
          />
        </div>
      </details>
      <p class="hint">
        A new date adds a price, and keeps the earlier one for the past.
        {price.amount === undefined && ' Rates and charges that you leave empty continue.'}
      </p>
    </FormDialog>
  );
}
