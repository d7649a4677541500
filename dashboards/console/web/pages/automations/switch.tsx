import { useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import type { SwitchRequest, SwitchView } from '../../../../../core/protocol/automations.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Badge, Card, FormDialog, Table, TextField, Time } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useIsScoped, useMayOperate } from '../../session.ts';
import { durationMsOf } from '../alerts/duration.ts';

const LABELS = { on: 'Switch on', off: 'Switch off', auto: 'End override' } as const;

type Asked = { row: SwitchView; state: SwitchRequest['state'] };

export function SwitchState(props: Omit<SwitchView, 'switch'> & { warnings?: string[] }) {
  const { state, reported = state, reason, problem, overrideUntilMs, warnings = [] } = props;
  return (
    <>
      <Badge tone={reported === 'on' ? 'ok' : 'idle'}>{reported ?? 'unknown'}</Badge>{' '}
      {state !== undefined && (state === reported ? reason : `last switched ${state}: ${reason}`)}
      {overrideUntilMs !== undefined && (
        <>
          {' '}
          until <Time atMs={overrideUntilMs} />
        </>
      )}{' '}
      {problem && <Badge tone="bad">Problem</Badge>}
      {[...(problem ? [problem] : []), ...warnings].map((text) => (
        <p class="hint" key={text}>
          {text.replace(/run `lattice automation resume [^`]+`/, 'press Resume on the Automations page')}
        </p>
      ))}
    </>
  );
}

/** Shows nothing for a device without outputs. */
export function SwitchCard({ params }: { params: DeviceParams }) {
  const outputs = useGateway(AUTOMATIONS.outputs, { params }, 2_000);
  const [asked, setAsked] = useState<Asked>();
  const [mayOperate, isScoped] = [useMayOperate(), useIsScoped()];
  if (!outputs.data?.length) return null;
  const button = (row: SwitchView, state: Asked['state']) => (
    <button
      type="button"
      class="quiet"
      aria-label={`${LABELS[state]} ${row.switch}`}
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
          { label: 'Output', cell: (row) => row.switch },
          { label: 'State', class: 'wide', cell: (row) => <SwitchState {...row} /> },
          {
            label: 'Automation',
            cell: ({ automation }) =>
              automation && !isScoped ? <a href="/automations">{automation}</a> : (automation ?? '–'),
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
      {asked && <SwitchDialog {...asked} params={params} onDone={outputs.reload} onClose={() => setAsked(undefined)} />}
    </Card>
  );
}

/** The metric in which the device reports the output's state. */
export function outputOf(row: SwitchView): string {
  return row.switch.slice(row.switch.indexOf(':') + 1);
}

/** Shows the reported state, and asks before it switches, since a slip of the finger could turn off a freezer. */
export function SwitchToggle({
  isOn,
  ...props
}: {
  row: SwitchView;
  params: DeviceParams;
  isOn: boolean;
  onDone: () => void;
}) {
  const [state, setState] = useState<Asked['state']>();
  return (
    <>
      <button
        type="button"
        role="switch"
        class="toggle"
        aria-checked={isOn}
        aria-label={props.row.switch}
        onClick={() => setState(isOn ? 'off' : 'on')}
      />
      {state && <SwitchDialog {...props} state={state} onClose={() => setState(undefined)} />}
    </>
  );
}

function SwitchDialog({
  row,
  state,
  params,
  onDone,
  onClose,
}: Asked & { params: DeviceParams; onDone: () => void; onClose: () => void }) {
  const [duration, setDuration] = useState(row.automation && state !== 'auto' ? '1h' : '');
  const submit = async (): Promise<void> => {
    const forMs = duration.trim() ? durationMsOf('Duration', duration) : undefined;
    const body: SwitchRequest = { state, output: outputOf(row), forMs };
    const { problem } = await gateway(AUTOMATIONS.switch, { params, body });
    onDone();
    if (problem !== undefined) throw new Error(`${problem}.`);
  };
  const then = row.automation ? `the automation ${row.automation} takes over` : 'it is switched off';
  return (
    <FormDialog
      title={`${LABELS[state]} ${row.switch}?`}
      submitLabel={LABELS[state]}
      onSubmit={submit}
      onClose={onClose}
    >
      {state === 'auto' ? (
        <p>Then {then}.</p>
      ) : (
        <TextField
          label="Duration"
          placeholder="no limit"
          hint={`Such as 30m. Then ${then}.`}
          value={duration}
          onInput={setDuration}
        />
      )}
    </FormDialog>
  );
}
