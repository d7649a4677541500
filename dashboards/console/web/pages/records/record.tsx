import { useState } from 'preact/hooks';
import { addMonths, monthAt, monthName } from '../../../../../core/history/report/calendar.ts';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import { REPORTS } from '../../../../../core/operations/reports.ts';
import { SETTINGS } from '../../../../../core/operations/settings.ts';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { gateway, queryString } from '../../api.ts';
import { withBase } from '../../base.ts';
import { FormDialog, Picker, Segmented, SelectField, TextField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { FieldError, numberOf, optional } from '../../input.ts';
import { nowMs } from '../../live.ts';
import { useSession } from '../../session.ts';
import { useSite } from '../../site.ts';
import { display, labelIn, unitIn, unitSystem } from '../../units.ts';
import { ReportMails } from './report-mails.tsx';

const MONTHS = 60;
const MODES = [
  ['print', 'Print'],
  ['mail', 'E-mail monthly'],
] as const;

const metricsOf = (row: DeviceRow, wanted: string): string[] =>
  orderMetrics(row).flatMap(({ metric, kind }) => (kind === wanted ? metric : []));

/** A button to open a monthly report on one of a device's measurements or counters, or to have the report e-mailed each month. */
export function RecordButton({ row }: { row: DeviceRow }) {
  const [isOpen, setIsOpen] = useState(false);
  const [gauges, counters] = [metricsOf(row, 'gauge'), metricsOf(row, 'counter')];
  const metrics = /temp/i.test(gauges[0] ?? '') ? [...gauges, ...counters] : [...counters, ...gauges];
  if (metrics.length === 0) return null;
  return (
    <>
      <button type="button" class="quiet" onClick={() => setIsOpen(true)}>
        Monthly record
      </button>
      {isOpen && <RecordDialog row={row} metrics={metrics} onClose={() => setIsOpen(false)} />}
    </>
  );
}

function RecordDialog({ row, metrics, onClose }: { row: DeviceRow; metrics: string[]; onClose: () => void }) {
  const [form, setForm] = useState({ mode: 'print', metric: metrics[0]!, month: '', min: '', max: '', contact: '' });
  const set = (key: keyof typeof form) => (value: string) => setForm((old) => ({ ...old, [key]: value }));
  const site = useSite();
  const [isOperator, isMail, { metric, contact }] = [useSession()?.role === 'operator', form.mode === 'mail', form];
  const mails = useGateway(REPORTS.mails, isMail ? {} : undefined);
  const contacts =
    useGateway(ALERTS.view, isMail ? { query: { limit: 0, warnings: 'false' } } : undefined).data?.contacts ?? [];
  const thisMonth = monthAt(nowMs(), useGateway(SETTINGS.get, {}).data?.settings.timeZone ?? 'UTC');
  const months = Array.from({ length: MONTHS }, (_, ago) => addMonths(thisMonth, -ago));
  const month = form.month || addMonths(thisMonth, -1);
  const { symbol } = display(metric, unitIn(row, metric));
  const [lower = '', upper = ''] = ['Lower', 'Upper'].map((side) => `${side} limit${symbol && ` (${symbol})`}`);
  const isCounter = metricsOf(row, 'counter').includes(metric);
  const unset = 'from that month’s rules';
  const submit = async () => {
    const [min, max] = isCounter ? [] : [optional(numberOf, lower, form.min), optional(numberOf, upper, form.max)];
    if (min !== undefined && max !== undefined && min >= max)
      throw new FieldError(upper, 'This must be above the lower limit.');
    const subject = { site, device: row.id, metric, min, max, units: unitSystem() };
    if (!isMail) return location.assign(withBase(`/record${queryString({ ...subject, month })}`));
    if (contact === '') throw new FieldError('Send to', 'Choose a contact. You can add one under Alerts.');
    await gateway(REPORTS.addMail, { body: { ...subject, contact } }).finally(mails.reload);
    return 'stay open';
  };
  return (
    <FormDialog
      title={`Record of ${row.name}`}
      submitLabel={isMail ? 'Start e-mails' : 'Open record'}
      onSubmit={submit}
      onClose={onClose}
    >
      {isOperator && <Segmented label="Delivery" value={form.mode} options={MODES} onChange={set('mode')} />}
      {isMail ? (
        <Picker
          label="Send to"
          hint="A contact from the Alerts page. Last month's record is sent now, and then one on each 1st."
          value={contact}
          options={contacts.filter(({ label }) => label.includes('@')).map(({ name, label }) => [name, label])}
          onChange={set('contact')}
        />
      ) : (
        <SelectField
          label="Month"
          value={month}
          options={months.map((each) => [each, monthName(each)])}
          onChange={set('month')}
        />
      )}
      <Picker
        label="Measurement"
        value={metric}
        options={metrics.map((each) => [each, labelIn(row, each)])}
        onChange={set('metric')}
      />
      {!isCounter && (
        <div class="field-row">
          <TextField label={lower} placeholder={unset} value={form.min} onInput={set('min')} />
          <TextField label={upper} placeholder={unset} value={form.max} onInput={set('max')} />
        </div>
      )}
      <ReportMails
        mails={mails.data?.filter(({ subject }) => subject.site === site && subject.device === row.id)}
        onChange={mails.reload}
      />
    </FormDialog>
  );
}
