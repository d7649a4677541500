import { useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import type { SwitchRequest, SwitchView } from '../../../../../core/protocol/automations.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Badge, Card, FormDialog, Table, TextField, Time } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { durationMsOf, optional } from '../../input.ts';
import { useIsScoped, useMayOperate } from '../../session.ts';
import type { Rows } from './form.ts';
import { reworded, switchText } from './words.ts';

const LABELS = { on: 'Turn on', off: 'Turn off', auto: 'End override' } as const;

type Target = { row: SwitchView; params: DeviceParams; rows: Rows; onDone: () => void };
type Asked = { row: SwitchView; state: SwitchRequest['state'] };

export function SwitchState(props: Omit<SwitchView, 'switch'> & { rows: Rows; warnings?: string[] }) {
  const { state, reported = state, reason, problem, overrideUntilMs, rows, warnings = [] } = props;
  return (
    <>
      <Badge tone={reported === 'on' ? 'ok' : 'idle'}>{reported ?? 'unknown'}</Badge>{' '}
      {state !== undefined && reworded(state === reported ? reason : `last switched ${state}: ${reason}`, rows)}
      {overrideUntilMs !== undefined && (
        <>
          {' '}
          until <Time atMs={overrideUntilMs} />
        </>
      )}{' '}
      {problem && <Badge tone="bad">Problem</Badge>}
      {[...(problem ? [problem] : []), ...warnings].map((text) => (
        <p class="hint" key={text}>
          {reworded(text, rows)}
        </p>
      ))}
    </>
  );
}

/** Shows nothing for a device without outputs. */
export function SwitchCard({ params, rows }: { params: DeviceParams; rows: Rows }) {
  const outputs = useGateway(AUTOMATIONS.outputs, { params }, 2_000);
  const [asked, setAsked] = useState<Asked>();
  const [mayOperate, isScoped] = [useMayOperate(), useIsScoped()];
  if (!outputs.data?.length) return null;
  const button = (row: SwitchView, state: Asked['state']) => (
    <button
      type="button"
      class="quiet"
      aria-label={`${LABELS[state]} ${switchText(row.switch, rows)}`}
      onClick={() => setAsked({ row, state })}
    >
      {LABELS[state]}
    </button>
  );
  return (
    <Card title="Switches">
      <Table
        label="Switches"
        rows={outputs.data}
        rowKey={(row) => row.switch}
        columns={[
          { label: 'Output', cell: (row) => switchText(row.switch, rows) },
          { label: 'State', class: 'wide', cell: (row) => <SwitchState {...row} rows={rows} /> },
          {
            label: 'Automation',
            cell: ({ automation, automationLabel: label = automation }) =>
              label && !isScoped ? <a href="/automations">{label}</a> : (label ?? '–'),
          },
          mayOperate && {
            label: 'Actions',
            class: 'row-actions',
            cell: (row) => (
              <>
                {button(row, 'on')}
                {button(row, 'off')}
                {row.overrideUntilMs !== undefined && button(row, 'auto')}
              </>
            ),
          },
        ]}
      />
      {asked && (
        <SwitchDialog
          {...asked}
          params={params}
          rows={rows}
          onDone={outputs.reload}
          onClose={() => setAsked(undefined)}
        />
      )}
    </Card>
  );
}

/** The metric in which the device reports the output's state. */
export function outputOf(row: SwitchView): string {
  return row.switch.slice(row.switch.indexOf(':') + 1);
}

/** Shows the reported state, and asks before it switches, since a slip of the finger could turn off a freezer. */
export function SwitchToggle(props: Target & { isOn: boolean }) {
  const { isOn } = props;
  const [state, setState] = useState<Asked['state']>();
  return (
    <>
      <button
        type="button"
        role="switch"
        class="toggle"
        aria-checked={isOn}
        aria-label={switchText(props.row.switch, props.rows)}
        onClick={() => setState(isOn ? 'off' : 'on')}
      />
      {state && <SwitchDialog {...props} state={state} onClose={() => setState(undefined)} />}
    </>
  );
}

function SwitchDialog(props: Asked & Target & { onClose: () => void }) {
  const { row, state, params, rows, onDone, onClose } = props;
  const [duration, setDuration] = useState(row.automation && state !== 'auto' ? '1h' : '');
  const submit = async (): Promise<void> => {
    const forMs = optional(durationMsOf, 'Duration', duration);
    const body: SwitchRequest = { state, output: outputOf(row), forMs };
    const { problem } = await gateway(AUTOMATIONS.switch, { params, body });
    onDone();
    if (problem !== undefined) throw new Error(`${reworded(problem, rows)}.`);
  };
  const then = row.automation
    ? `the automation ${row.automationLabel ?? row.automation} takes over`
    : 'it is switched off';
  return (
    <FormDialog
      title={`${LABELS[state]} ${switchText(row.switch, rows)}?`}
      submitLabel={LABELS[state]}
      onSubmit={submit}
      onClose={onClose}
    >
      {state === 'auto' ? (
        <p>Then {then}.</p>
      ) : (
        <TextField
          label="Duration"
          name="forMs"
          placeholder="no limit"
          hint={`Such as 30 minutes. Then ${then}.`}
          value={duration}
          onInput={setDuration}
        />
      )}
    </FormDialog>
  );
}
