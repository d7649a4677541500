import { useState } from 'preact/hooks';
import {
  type Price,
  QUANTITIES,
  RATES_MAX,
  targetId,
  targetOf,
  UNITS_OF,
  unitsFor,
} from '../../../../../core/history/costs/prices.ts';
import { PRICES } from '../../../../../core/operations/prices.ts';
import { displayUnit } from '../../../../../core/units/display.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import { FormDialog, Picker, TextField } from '../../components/index.ts';
import { numberOf } from '../../input.ts';
import { unitIn } from '../../units.ts';

interface Props {
  price: Partial<Price>;
  rows: DeviceRow[];
  nameOf(price: Partial<Price>): string;
  onSaved(): void;
  onClose(): void;
}

const HINTS = {
  water: 'For meters whose name has the word water or irrigation.',
  gas: 'For volume meters whose name has the word gas. Choose others from this list.',
  electricity: 'For all energy meters, except those named for gas, heat, solar power or export.',
};

export function PriceForm({ price, rows, nameOf, onSaved, onClose }: Props) {
  const { from = `${new Date().toLocaleDateString('sv').slice(0, 8)}01`, currency = '', per = '', amount = '' } = price;
  const [form, setForm] = useState({ target: targetId(price), from, currency, per, amount: String(amount) });
  const [rates, setRates] = useState((price.rates ?? []).map((rate) => ({ ...rate, amount: String(rate.amount) })));
  const edit = (key: keyof typeof form) => (value: string) => setForm((old) => ({ ...old, [key]: value }));
  const counters = rows.flatMap((row) =>
    orderMetrics(row).flatMap(({ metric, kind }) => (kind === 'counter' ? targetId({ device: row.id, metric }) : [])),
  );
  const targets = [...QUANTITIES, ...counters].map((id) => [id, nameOf(targetOf(id))] as const);
  const choose = (target: string) => setForm({ ...form, target, per: '' });
  const { quantity, device, metric = '' } = targetOf(form.target);
  const row = rows.find(({ id }) => id === device);
  const units = quantity ? UNITS_OF[quantity] : unitsFor(displayUnit('metric', metric, unitIn(row, metric)).symbol);
  const unit = form.per || (units[0] as string);
  const save = async () => {
    const { target, ...rest } = form;
    const others = rates.flatMap((rate, at) =>
      rate.amount ? { ...rate, amount: numberOf(`Rate ${at + 1}`, rate.amount) } : [],
    );
    const body = { ...targetOf(target), ...rest, per: unit, amount: numberOf('Price', form.amount), rates: others };
    await gateway(PRICES.set, { body }).then(onSaved);
  };
  const ofRate = (at: number, key: 'from' | 'to' | 'amount') => ({
    value: rates[at]![key],
    onInput: (value: string) => setRates((old) => old.with(at, { ...old[at]!, [key]: value })),
  });
  const addRate = () => setRates([...rates, { from: '22:00', to: '06:00', amount: '' }].slice(0, RATES_MAX));
  return (
    <FormDialog title="Set a price" submitLabel="Save" onSubmit={save} onClose={onClose}>
      <Picker label="For" hint={quantity && HINTS[quantity]} value={form.target} options={targets} onChange={choose} />
      <div class="price-row">
        <TextField label="Price" name="amount" value={form.amount} onInput={edit('amount')} />
        <TextField label="Currency" hint="Such as EUR" value={form.currency} onInput={edit('currency')} />
        <Picker label="Per" value={unit} options={units.map((each) => [each, each])} onChange={edit('per')} />
      </div>
      <TextField label="From" type="date" required value={form.from} onInput={edit('from')} />
      {rates.map((_, at) => (
        <div key={at} class="price-row">
          <TextField label={`Rate ${at + 1}`} name="rates" {...ofRate(at, 'amount')} />
          <TextField label="Starts" type="time" required {...ofRate(at, 'from')} />
          <TextField label="Ends" type="time" required {...ofRate(at, 'to')} />
        </div>
      ))}
      <button type="button" class="quiet" onClick={addRate}>
        Add a rate for a time of day
      </button>
      <p class="hint">A new date adds a price, and keeps the earlier one for the past. An empty rate is removed.</p>
    </FormDialog>
  );
}
