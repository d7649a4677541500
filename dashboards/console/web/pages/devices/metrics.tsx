import { useState } from 'preact/hooks';
import type { MetricChanged, MetricView } from '../../../../../core/operations/metrics.ts';
import { ApiError, gateway, queryString } from '../../api.ts';
import { Card, FormDialog, Loaded, Table, TextField, Time } from '../../components/index.ts';
import { count, metricLabel } from '../../format.ts';
import { useResource } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { FormulaDialog } from './formula.tsx';

const REFRESH_MS = 5_000;
const PAGE_SIZE = 25;
const FIELDS = [
  ['label', 'Label', undefined],
  ['scale', 'Scale', 'The value is raw × scale + offset.'],
  ['offset', 'Offset', 'For a sensor that reads 0.7 too high, enter -0.7.'],
  ['min', 'Minimum', 'A corrected value below the minimum or above the maximum is unavailable.'],
  ['max', 'Maximum', undefined],
  ['unit', 'Unit', undefined],
] as const;
const ACTIONS = ['Adjust', 'Edit', 'Remove'] as const;
type Option = (typeof FIELDS)[number][0];

export function MetricsCard({ route, name, onSaved }: { route: string; name: string; onSaved: () => void }) {
  const load = (signal: AbortSignal): Promise<MetricView[]> =>
    gateway<MetricView[]>(`/device-metrics${queryString({ device: name })}`, { signal }).catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 'ACCOUNT_NOT_FOUND') return [];
      throw error;
    });
  const metrics = useResource(route, load, REFRESH_MS);
  const [open, setOpen] = useState<{ action: (typeof ACTIONS)[number]; view?: MetricView }>();
  const [warnings, setWarnings] = useState<string[]>([]);
  const isOperator = useIsOperator();
  const saved = (changed: MetricChanged, ...summary: string[]): void => {
    setWarnings([...summary, ...changed.warnings]);
    metrics.reload();
    onSaved();
  };
  const dialog = { route, onSaved: saved, onClose: () => setOpen(undefined) };
  const remove = async (): Promise<void> =>
    saved(await gateway(`${route}/metrics/remove`, { body: { metric: open?.view?.metric } }));
  if (metrics.data?.length === 0) return null;
  return (
    <Card
      title="Metrics"
      id="metrics"
      actions={
        isOperator && (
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
            rows={rows}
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
                cell: ({ value, unit = '', problem }) =>
                  (value === null ? 'unavailable' : `${value} ${unit}`) + (problem ? ` (${problem})` : ''),
              },
              { label: 'Raw value', cell: ({ raw }) => String(raw ?? '–') },
              { label: 'Settings', class: 'wide', cell: (view) => settingsText(view) || '–' },
              {
                label: 'Since',
                cell: (view) => (settingsText(view) && view.sinceMs ? <Time atMs={view.sinceMs} /> : '–'),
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
      {open?.action === 'Adjust' && open.view && <AdjustDialog {...dialog} view={open.view} />}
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
        </FormDialog>
      )}
    </Card>
  );
}

function settingsText({ settings }: MetricView): string {
  return Object.entries(settings)
    .map(([option, value]) => `${option} ${JSON.stringify(value)}`)
    .join(', ');
}

function AdjustDialog(props: {
  route: string;
  view: MetricView;
  onSaved: (changed: MetricChanged) => void;
  onClose: () => void;
}) {
  const { metric, value, unit, settings } = props.view;
  const [edited, setEdited] = useState<Partial<Record<Option, string>>>({});
  const isShown = (option: Option): boolean => {
    if (option === 'label' || settings[option] !== undefined) return true;
    return typeof (value ?? 0) === 'number' && (option !== 'unit' || unit === undefined);
  };
  const save = async (): Promise<void> => {
    // Sends only the edited options, so that a concurrent change to another one is kept.
    const changes = FIELDS.flatMap(([option, label]): [Option, string | number | null][] => {
      const text = edited[option]?.trim();
      if (text === undefined) return [];
      if (text === '' || option === 'label' || option === 'unit') return [[option, text || null]];
      if (!Number.isFinite(Number(text))) throw new Error(`${label} must be a number, such as -0.7.`);
      return [[option, Number(text)]];
    });
    if (changes.length > 0)
      props.onSaved(await gateway(`${props.route}/metrics`, { body: { metric, ...Object.fromEntries(changes) } }));
  };
  return (
    <FormDialog title={`Adjust ${metric}`} submitLabel="Save" onSubmit={save} onClose={props.onClose}>
      <p class="hint">Changes apply from the next reading. Empty a field to remove its setting.</p>
      {FIELDS.filter(([option]) => isShown(option)).map(([option, label, hint]) => (
        <TextField
          key={option}
          label={label}
          hint={hint}
          value={edited[option] ?? String(settings[option] ?? '')}
          onInput={(text) => setEdited((old) => ({ ...old, [option]: text }))}
        />
      ))}
    </FormDialog>
  );
}
