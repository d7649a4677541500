import { useState } from 'preact/hooks';
import type { MetricChanged, MetricView } from '../../../../../core/operations/metrics.ts';
import { METRIC_SETTINGS } from '../../../../../core/operations/metrics.ts';
import { statedKindOf } from '../../../../../core/protocol/devices/number-kinds.ts';
import type { Conversion } from '../../../../../core/protocol/units/display.ts';
import { ApiError, type DeviceParams, gateway } from '../../api.ts';
import { Card, FormDialog, Loaded, SelectField, Table, TextField, Time, UsedBy } from '../../components/index.ts';
import { count, exactDuration, metricLabel, withUnit } from '../../format.ts';
import { useResource } from '../../hooks.ts';
import { FieldError, numberOf } from '../../input.ts';
import { useIsOperator } from '../../session.ts';
import { displayOf } from '../../units.ts';
import { FormulaDialog } from './formula.tsx';
import { unitOf } from './row-parts.tsx';

const REFRESH_MS = 5_000;
const PAGE_SIZE = 25;
const FIELDS = [
  ['sentIn', 'The device sends', 'A unit, such as mA or °F. Readings are converted from it.'],
  ['label', 'Label', undefined],
  ['states', 'Words for on and off', 'For true or 1 first, such as open/closed.'],
  ['scale', 'Scale', 'The value is raw × scale + offset. The scale applies in the unit of the raw value.'],
  ['offset', 'Offset', 'For a sensor that reads 0.7 too high, enter -0.7.'],
  ['min', 'Minimum', 'A corrected value below the minimum or above the maximum is unavailable.'],
  ['max', 'Maximum', undefined],
  ['unit', 'Unit', 'Of the stored numbers. Changing it converts nothing.'],
] as const;
const KINDS = [
  ['', 'Automatic'],
  ['total', 'Meter reading that only rises'],
  ['daily', 'Total that restarts each day'],
  ['net', 'Meter that also runs backwards'],
  ['amount', 'Amount used in each interval'],
  ['measurement', 'Measurement, without consumption'],
  ['event', 'Event, such as a button press'],
] as const;
const ACTIONS = ['Adjust', 'Edit', 'Remove'] as const;
type Option = (typeof FIELDS)[number][0];

export function useMetricViews(name: string) {
  const load = (signal: AbortSignal): Promise<MetricView[]> =>
    gateway(METRIC_SETTINGS.list, { query: { device: name }, signal }).catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 'ACCOUNT_NOT_FOUND') return [];
      throw error;
    });
  return useResource(name, load, REFRESH_MS);
}

interface MetricsCardProps {
  params: DeviceParams;
  name: string;
  metrics: ReturnType<typeof useMetricViews>;
  /**
   * The last value of each metric, for a device that has only imported history. The user can still mark these metrics as, say, counters.
   */
  imported: Readonly<Record<string, MetricView['value']>> | undefined;
  states?: Readonly<Record<string, string>>;
  onSaved: () => void;
}

export function MetricsCard({ params, name, metrics, states, imported, onSaved }: MetricsCardProps) {
  const importedRows =
    imported &&
    Object.entries(imported)
      .filter(([, value]) => typeof value === 'number')
      .map(([metric, value]): MetricView => {
        const known = metrics.data?.find((view) => view.metric === metric);
        return {
          device: name,
          metric,
          settings: {},
          outOfRange: 0,
          unit: known?.settings.unit,
          ...known,
          value,
          raw: value,
        };
      });
  const [open, setOpen] = useState<{ action: (typeof ACTIONS)[number]; view?: MetricView }>();
  const [warnings, setWarnings] = useState<string[]>([]);
  const isOperator = useIsOperator();
  const saved = (changed: MetricChanged, ...summary: string[]): void => {
    setWarnings([...summary, ...changed.warnings]);
    metrics.reload();
    onSaved();
  };
  const dialog = { params, onSaved: saved, onClose: () => setOpen(undefined) };
  const remove = async (): Promise<void> =>
    saved(await gateway(METRIC_SETTINGS.remove, { params, body: { metric: open?.view?.metric ?? '' } }));
  if ((importedRows ?? metrics.data)?.length === 0) return null;
  return (
    <Card
      title="Metrics"
      id="metrics"
      actions={
        isOperator &&
        !imported && (
          <button type="button" class="quiet" onClick={() => setOpen({ action: 'Edit' })}>
            Add a formula
          </button>
        )
      }
    >
      {warnings.length > 0 && (
        <p class="card-body" role="status">
          {warnings.join(' ')}
        </p>
      )}
      <Loaded resource={metrics}>
        {(rows) => (
          <Table
            label="Metrics"
            rows={importedRows ?? rows}
            rowKey={({ metric }) => metric}
            pageSize={PAGE_SIZE}
            columns={[
              {
                label: 'Metric',
                cell: ({ metric, settings }) => (
                  <>
                    {settings.label ?? metricLabel(metric)} <code class="hint">{metric}</code>
                  </>
                ),
              },
              {
                label: 'Value',
                cell: (view) =>
                  valueText(view, unitOf(states, view.metric)) + (view.problem ? ` (${view.problem})` : ''),
              },
              { label: 'Raw value', cell: rawText },
              { label: 'Settings', class: 'wide', cell: settingsText },
              {
                label: 'Since',
                cell: (view) => (settingsText(view) && view.sinceMs ? <Time atMs={view.sinceMs} /> : null),
              },
              { label: 'Out of range', class: 'num', cell: ({ outOfRange }) => count(outOfRange) },
              isOperator && {
                label: 'Actions',
                class: 'row-actions',
                cell: (view) =>
                  ACTIONS.slice(0, view.settings.formula === undefined ? 1 : undefined).map((action) => (
                    <button
                      key={action}
                      type="button"
                      class="quiet"
                      aria-label={`${action} ${view.metric}`}
                      onClick={() => setOpen({ action, view })}
                    >
                      {action}
                    </button>
                  )),
              },
            ]}
          />
        )}
      </Loaded>
      {open?.action === 'Adjust' && open.view && (
        <AdjustDialog {...dialog} isImported={imported !== undefined} view={open.view} />
      )}
      {open?.action === 'Edit' && <FormulaDialog {...dialog} device={name} view={open.view} />}
      {open?.action === 'Remove' && (
        <FormDialog
          title={`Remove ${open.view?.metric}`}
          submitLabel="Remove"
          isDanger
          onSubmit={remove}
          onClose={dialog.onClose}
        >
          <p>The metric is no longer computed. Its stored values stay.</p>
          <UsedBy devices={name} metric={open.view?.metric} remove="true" />
        </FormDialog>
      )}
    </Card>
  );
}

function valueText(view: MetricView, states?: string): string {
  if (view.isEvent) return 'An event';
  const [{ metric, value }, { field, symbol }] = [view, displayOf(view)];
  const guess = view.isUnitAssumed ? ` (${view.unit ? `${view.unit} is guessed from the name` : 'unit unknown'})` : '';
  return typeof value === 'number' ? `${field(value)} ${symbol}${guess}` : withUnit(metric, value, '', states);
}

/**
 * Formats the value before calibration, which is not converted to the viewer's units. Appends the stored unit if the display unit differs,
 * unless the metric has a `scale` setting.
 */
function rawText(view: MetricView): string {
  const hasUnit = displayOf(view).show(1) !== 1 && view.settings.scale === undefined;
  return view.raw === null || view.isEvent ? '–' : `${view.raw}${hasUnit ? ` ${view.unit}` : ''}`;
}

/** The conversion between stored and displayed units for the metric setting `option`. Undefined for a setting without a unit. */
function conversionOf(view: MetricView, option: string): Conversion | undefined {
  if (option === 'offset') return displayOf(view).difference;
  return option === 'min' || option === 'max' ? displayOf(view) : undefined;
}

export function settingText(view: MetricView | undefined, option: string, value: unknown): string {
  const unit = view && conversionOf(view, option);
  if (option === 'sentIn') return `sent in ${value}`;
  if (option === 'maxAgeMs') return `inputs at most ${exactDuration(Number(value))} old`;
  return `${option} ${unit ? `${unit.field(Number(value))} ${unit.symbol}`.trimEnd() : JSON.stringify(value)}`;
}

function settingsText(view: MetricView): string {
  return Object.entries(view.settings)
    .map(([option, value]) => settingText(view, option, value))
    .join(', ');
}

function AdjustDialog(props: {
  params: DeviceParams;
  view: MetricView;
  isImported: boolean;
  onSaved: (changed: MetricChanged) => void;
  onClose: () => void;
}) {
  const { metric, value, unit, settings } = props.view;
  const [edited, setEdited] = useState<Partial<Record<Option, string>>>({});
  const isNumber = typeof (value ?? 0) === 'number';
  const [kind, setKind] = useState<(typeof KINDS)[number][0]>();
  const isShown = (option: Option): boolean => {
    if (props.isImported && !['label', 'unit', 'states'].includes(option)) return false;
    if (option === 'sentIn') return props.view.isUnitAssumed === true || settings.sentIn !== undefined;
    if (option === 'label' || settings[option] !== undefined) return true;
    if (option === 'states') return !unit && [0, 1].includes(Number(value));
    return typeof (value ?? 0) === 'number' && (option !== 'unit' || unit === undefined);
  };
  const fields = FIELDS.filter(([option]) => isShown(option)).map(([option, name, hint]) => {
    const [conversion, saved] = [conversionOf(props.view, option), settings[option]];
    const label = conversion?.symbol ? `${name} (${conversion.symbol})` : name;
    const initial = String(typeof saved === 'number' && conversion ? conversion.field(saved) : (saved ?? ''));
    return { option, label, hint, conversion, initial };
  });
  const save = async (): Promise<void> => {
    // Sends only the edited options, so that a concurrent change to another one is kept.
    const changes = fields.flatMap(
      ({ option, label, conversion, initial }): [Option | 'kind', string | number | null][] => {
        const text = edited[option]?.trim();
        if (text === undefined || text === initial) return [];
        if (text === '' || option === 'sentIn' || option === 'label' || option === 'unit' || option === 'states')
          return [[option, text || null]];
        const typed = numberOf(label, text, conversion?.symbol);
        return [[option, conversion?.store(typed, settings[option]) ?? typed]];
      },
    );
    const { min, max } = { ...settings, ...Object.fromEntries(changes) };
    if ((min ?? -Infinity) > (max ?? Infinity)) throw new FieldError('min', 'The minimum is above the maximum.');
    if (kind !== undefined) changes.push(['kind', kind || null]);
    if (changes.length > 0)
      props.onSaved(
        await gateway(METRIC_SETTINGS.set, {
          params: props.params,
          body: { metric, ...Object.fromEntries(changes), storedUnits: true },
        }),
      );
  };
  return (
    <FormDialog
      title={`Adjust ${settings.label ?? metricLabel(metric)}`}
      submitLabel="Save"
      onSubmit={save}
      onClose={props.onClose}
    >
      {!props.isImported && (
        <p class="hint">Changes apply from the next reading. Empty a field to remove its setting.</p>
      )}
      {fields.map(({ option, label, hint, initial }) => (
        <TextField
          key={option}
          name={option}
          label={label}
          hint={hint}
          value={edited[option] ?? initial}
          onInput={(text) => setEdited((old) => ({ ...old, [option]: text }))}
        />
      ))}
      <SelectField
        label={isNumber ? 'Kind of number' : 'Kind'}
        hint={
          isNumber ? 'Decides how consumption is worked out, also for past readings.' : 'An event notifies each time.'
        }
        options={KINDS.filter(([each]) => isNumber || each === '' || each === 'event' || each === settings.kind)}
        value={kind ?? settings.kind ?? statedKindOf(metric, settings) ?? ''}
        onChange={setKind}
      />
      <UsedBy devices={String(props.params.device)} metric={metric} />
    </FormDialog>
  );
}
