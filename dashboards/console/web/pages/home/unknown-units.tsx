import { useState } from 'preact/hooks';
import { METRIC_SETTINGS, type UnknownUnit } from '../../../../../core/operations/metrics.ts';
import { gateway } from '../../api.ts';
import { Card, FormDialog, SelectField } from '../../components/index.ts';
import { count, metricLabel } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';

const REFRESH_MS = 10_000;
const SHOWN_MAX = 5;
/** A cell at 3.05 V may be new or flat, so a battery's volts come with its type. The label tells `battery low` the type. */
const LITHIUM_ION = { option: 'V, from a lithium-ion cell', label: 'Li-ion battery' };

const subjectOf = ({ name, devices }: UnknownUnit): string =>
  devices > 1 ? `${name} and ${count(devices - 1)} more like it` : name;

/** Asks for the units that no device has stated, and that cannot be guessed safely. */
export function UnknownUnits({ site }: { site: string }) {
  const { data = [], reload } = useGateway(METRIC_SETTINGS.unknownUnits, useIsOperator() ? {} : undefined, REFRESH_MS);
  const [open, setOpen] = useState<UnknownUnit>();
  if (data.length === 0 && !open) return null;
  const onClose = (): void => {
    setOpen(undefined);
    reload();
  };
  return (
    <Card id="unknown-units" title="Confirm a unit">
      <div class="card-body">
        <p class="hint">These values came without a unit. Until you confirm it, they have no unit and no cost.</p>
      </div>
      <ol>
        {data.slice(0, SHOWN_MAX).map((each) => (
          <li key={`${each.device} ${each.metric}`}>
            <span>
              <b>{metricLabel(each.metric)}</b> of {subjectOf(each)}: {each.value ?? 'unavailable'}
            </span>
            <button type="button" class="quiet" onClick={() => setOpen(each)}>
              Choose unit
            </button>
          </li>
        ))}
      </ol>
      {open && <ConfirmDialog site={site} unknown={open} onClose={onClose} />}
    </Card>
  );
}

function ConfirmDialog({ site, unknown, onClose }: { site: string; unknown: UnknownUnit; onClose: () => void }) {
  const { device, name, metric, value, choices, model, rule } = unknown;
  const [unit, setUnit] = useState('');
  const [scope, setScope] = useState('one');
  const units = choices.includes('%') ? choices.toSpliced(2, 0, LITHIUM_ION.option) : choices;
  const group = model ? `Every ${model}` : rule && `Every device on ${rule}`;
  const save = async (): Promise<void> => {
    if (unit === '') throw new Error('Choose a unit.');
    const chosen = unit === LITHIUM_ION.option ? { sentIn: 'V', label: LITHIUM_ION.label } : { sentIn: unit };
    const body = { metric, ...chosen, all: Boolean(group) && scope === 'all' };
    await gateway(METRIC_SETTINGS.set, { params: { site, device }, body });
  };
  return (
    <FormDialog title={`${metricLabel(metric)} of ${name}`} submitLabel="Confirm" onSubmit={save} onClose={onClose}>
      <SelectField
        label="The device sends"
        hint="Its manual or its own display tells you."
        options={[['', 'Choose…'], ...units.map((each) => [each, `${value ?? ''} ${each}`.trim()] as const)]}
        value={unit}
        onChange={setUnit}
      />
      {group && (
        <SelectField
          label="This holds for"
          options={[
            ['one', `Only ${name}`],
            ['all', `${group}, also those added later`],
          ]}
          value={scope}
          onChange={setScope}
        />
      )}
    </FormDialog>
  );
}
