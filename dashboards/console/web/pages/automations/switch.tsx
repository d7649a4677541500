import { useState } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import { OVERRIDE_MS_DEFAULT } from '../../../../../core/protocol/automations/automation-runs.ts';
import type { Automation, SwitchRequest, SwitchView } from '../../../../../core/protocol/automations/automations.ts';
import type { DeviceRow, TileData } from '../../../model/types.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Badge, Card, FormDialog, Table, TextField, Time } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { type Resource, useGateway } from '../../hooks.ts';
import { durationMsOf, optional } from '../../input.ts';
import { useNow } from '../../live.ts';
import { useIsScoped, useMayOperate } from '../../session.ts';
import { labelIn } from '../../units.ts';
import { Tick } from '../alerts/contact-services.tsx';
import { problemText, reasonText, warningTexts } from './facts.ts';
import type { Rows } from './form.ts';
import { switchText } from './words.ts';

const LABELS = { on: 'Turn on', off: 'Turn off', auto: 'End override' } as const;

type Target = { row: SwitchView; params: DeviceParams; rows: Rows; onDone: () => void };
type Asked = { row: SwitchView; state: SwitchRequest['state'] };

export function SwitchState(
  props: Omit<SwitchView, 'switch'> & Partial<Pick<Automation, 'warnings' | 'warningFacts'>> & { rows: Rows },
) {
  const { state, reported = state, overrideUntilMs, rows } = props;
  const [reason, problem] = [reasonText(props, rows), problemText(props, rows)];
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
      {[...(problem ? [problem] : []), ...warningTexts(props, rows)].map((text) => (
        <p class="hint" key={text}>
          {text}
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
export function outputOf(row: Pick<SwitchView, 'switch'>): string {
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

type OverridesProps = Pick<TileData, 'overrides'> & {
  device: DeviceRow;
  outputs: Resource<SwitchView[]>;
  params: DeviceParams | undefined;
};

/** Shows a line on a device's tile for each output that has a manual override. */
export function Overrides({ overrides, ...props }: OverridesProps) {
  const held = (overrides ?? props.outputs.data)?.filter((each) => each.overrideUntilMs !== undefined);
  return (
    <>
      {held?.map((each) => (
        <Override key={each.switch} {...props} held={each} />
      ))}
    </>
  );
}

function Override({
  held,
  device,
  outputs,
  params,
}: OverridesProps & { held: Omit<SwitchView, 'reason' | 'reasonFact'> }) {
  const [isAsked, setAsked] = useState(false);
  const [now, until] = [new Date(useNow()), new Date(held.overrideUntilMs ?? 0)];
  const row = useMayOperate() && outputs.data?.find((each) => each.switch === held.switch);
  if (until <= now) return null;
  const day = until.toDateString() !== now.toDateString() && ({ day: 'numeric', month: 'short' } as const);
  const output = `${labelIn(device, outputOf(held))}: `.replace(/^(Relay|State): $/, '');
  return (
    <div class="override">
      <span>
        {output}Turned {held.state} by hand until{' '}
        {until.toLocaleString('en-GB', { ...day, hour: '2-digit', minute: '2-digit' })}
      </span>
      {row && (
        <button type="button" class="quiet" onClick={() => setAsked(true)}>
          {LABELS.auto}
        </button>
      )}
      {isAsked && row && params && (
        <SwitchDialog
          row={row}
          state="auto"
          params={params}
          rows={[device]}
          onDone={outputs.reload}
          onClose={() => setAsked(false)}
        />
      )}
    </div>
  );
}

function SwitchDialog(props: Asked & Target & { onClose: () => void }) {
  const { row, state, params, rows, onDone, onClose } = props;
  /** The state after a timed override; undefined if an automation then takes over. */
  const after = row.automation ? row.pausedState : 'off';
  const [duration, setDuration] = useState('');
  const [hasTimer, setHasTimer] = useState(true);
  // An automation has its own setting.
  const offersTimer = state === 'on' && !row.automation && duration.trim() !== '' && row.timer && !row.timer.needs;
  const submit = async (): Promise<void> => {
    const forMs = optional(durationMsOf, 'Duration', duration);
    const body: SwitchRequest = { state, output: outputOf(row), forMs, ...(!hasTimer && { deviceTimerMs: 0 }) };
    const problem = problemText(await gateway(AUTOMATIONS.switch, { params, body }), rows);
    onDone();
    if (problem !== undefined) throw new Error(`${problem}.`);
  };
  const then = after ? `it is switched ${after}` : `the automation ${row.automationLabel ?? row.automation} takes over`;
  return (
    <FormDialog
      title={`${LABELS[state]} ${switchText(row.switch, rows)}?`}
      submitLabel={LABELS[state]}
      onSubmit={submit}
      onClose={onClose}
    >
      {state === 'auto' ? (
        <p>Then {then}.</p>
      ) : state === 'off' && after === 'off' ? (
        <p>It stays off until someone turns it on.</p>
      ) : (
        <TextField
          label="Duration"
          name="forMs"
          placeholder={row.automation ? (after ? '' : exactDuration(OVERRIDE_MS_DEFAULT)) : 'no limit'}
          hint={`Such as 30 minutes. Then ${then}.`}
          value={duration}
          onInput={setDuration}
        />
      )}
      {offersTimer && (
        <Tick label="If Lattice fails, the switch turns itself off" checked={hasTimer} onChange={setHasTimer} />
      )}
    </FormDialog>
  );
}
