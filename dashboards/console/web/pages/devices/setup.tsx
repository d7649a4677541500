import { useState } from 'preact/hooks';
import { isFailure, outcomeText } from '../../../../../core/device/setup/report.ts';
import type { SetupItem } from '../../../../../core/device/setup/schemas.ts';
import { SHIPPED_MAPS } from '../../../../../core/inputs/modbus/shipped-maps.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { PI, type PiSetup, type SetupOptions } from '../../../../../core/operations/pi.ts';
import { inputTone } from '../../alert-tone.ts';
import { type DeviceParams, gateway } from '../../api.ts';
import { Badge, Card, Empty, FormDialog, SelectField, Table, TextField } from '../../components/index.ts';
import type { Resource } from '../../hooks.ts';
import { durationMsOf } from '../../input.ts';
import { useIsOperator } from '../../session.ts';
import { SensorsField, sensorsIn } from './pi.tsx';

const KINDS = {
  sensor: { label: 'Sensor', field: '', hint: '' },
  command: { label: 'Command', field: 'Command line', hint: 'It prints readings, such as level=42.' },
  serial: {
    label: 'Serial port',
    field: 'Port',
    hint: 'Such as /dev/ttyUSB0, or /dev/ttyACM0@115200 for another baud rate.',
  },
  modbus: {
    label: 'Modbus unit',
    field: 'Address',
    hint: 'Such as rtu:///dev/ttyUSB0?unit=1&baud=9600 or tcp://192.168.1.50:502/1.',
  },
  'gpio input': { label: 'GPIO input', field: 'GPIO number', hint: 'Such as 27, or 27,pull-up,active-low.' },
  'gpio output': { label: 'GPIO output', field: 'GPIO number', hint: 'Such as 18, or 18,active-low.' },
};
type Kind = keyof typeof KINDS;
const MODELS = Object.entries(SHIPPED_MAPS).map(([name, { description }]) => [name, description] as const);

/** The outcomes of the latest changes, except those that are applied. */
export const noticesOf = (setup: PiSetup | undefined) =>
  setup?.changes.filter(({ version, state }) => version >= setup.since && state !== 'applied') ?? [];

export function SetupCard(props: { params: DeviceParams; resource: Resource<PiSetup | { unavailable: string }> }) {
  const [{ params }, { data, error, reload }] = [props, props.resource];
  const [setup, unavailable] = data && 'unavailable' in data ? [undefined, data.unavailable] : [data];
  const [dialog, setDialog] = useState<'add' | 'reboot' | SetupItem>();
  const isOperator = useIsOperator();
  const send = (body: SetupOptions) => gateway(PI.change, { params, body }).then(reload);
  const onClose = (): void => setDialog(undefined);
  const button = (text: string, opens: typeof dialog, label = text) =>
    isOperator && (
      <button type="button" class="quiet" aria-label={label} onClick={() => setDialog(opens)}>
        {text}
      </button>
    );
  const notices = noticesOf(setup);
  return (
    <Card title="Sensors and inputs" id="setup" actions={setup && button('Add', 'add', 'Add a sensor or input')}>
      <div role="status" class={!setup || notices.length > 0 || setup.needsReboot ? 'card-body' : undefined}>
        {!setup && <p class="hint">{unavailable ?? error?.message ?? 'Loading…'}</p>}
        {notices.map((each) => (
          <p key={each.version} class={isFailure(each) ? 'fault' : undefined}>
            {outcomeText(each, setup?.isOnline === true).replace(
              /`lattice device add.*`/,
              'choose Actions, Install on a Pi',
            )}
          </p>
        ))}
        {setup?.needsReboot && <p>The Pi needs a reboot for its sensors. {button('Reboot', 'reboot')}</p>}
      </div>
      {setup && (
        <Table
          label="Sensors and inputs"
          rows={setup.items}
          rowKey={({ kind, name }) => `${kind} ${name}`}
          empty={<Empty title="No sensors or inputs have been added." />}
          columns={[
            { label: 'Name', cell: ({ name }) => name },
            { label: 'Kind', cell: ({ kind }) => (kind === 'bus' ? 'Bus' : KINDS[kind]?.label) },
            { label: 'Details', cell: ({ detail }) => detail },
            { label: 'Status', cell: ({ status }) => (status === undefined ? '–' : <Status text={status} />) },
            isOperator && {
              label: 'Actions',
              class: 'row-actions',
              cell: (item) => button('Remove', item, `Remove ${item.name}`),
            },
          ]}
        />
      )}
      {setup && setup.omitted > 0 && <p class="card-body hint">{setup.omitted} more are not shown.</p>}
      {dialog === 'add' && <AddDialog send={send} onClose={onClose} />}
      {dialog === 'reboot' && (
        <FormDialog
          title="Reboot the Pi?"
          submitLabel="Reboot"
          onSubmit={() => gateway(DEVICES.call, { params, body: { method: 'reboot', params: {} } })}
          onClose={onClose}
        >
          <p>It takes no readings for about a minute.</p>
        </FormDialog>
      )}
      {typeof dialog === 'object' && (
        <FormDialog
          title={`Remove ${dialog.name}?`}
          submitLabel="Remove"
          isDanger
          onSubmit={() => send({ remove: [dialog.name] })}
          onClose={onClose}
        >
          <p>Its history is kept.</p>
        </FormDialog>
      )}
    </Card>
  );
}

function Status({ text }: { text: string }) {
  const tone = inputTone(text);
  return (
    <>
      <Badge tone={tone}>{{ ok: 'OK', idle: 'Waiting', bad: 'Failed' }[tone]}</Badge> {tone === 'bad' && text}
    </>
  );
}

function AddDialog({ send, onClose }: { send: (options: SetupOptions) => Promise<unknown>; onClose: () => void }) {
  const [kind, setKind] = useState<Kind>('sensor');
  const [form, setForm] = useState({ sensors: '', name: '', value: '', columns: '', every: '', map: '' });
  const set = (name: keyof typeof form) => (value: string) => setForm((old) => ({ ...old, [name]: value }));
  const text = (name: keyof typeof form) => ({ name, value: form[name], onInput: set(name) });
  const [hasColumns, hasInterval] = [kind === 'command' || kind === 'serial', kind === 'command' || kind === 'modbus'];
  const submit = async (): Promise<unknown> => {
    if (kind === 'sensor') return send({ sensors: sensorsIn(form.sensors) ?? [] });
    // Any other name would be read as a part of the value.
    if (!/^[a-z]\w*$/i.test(form.name.trim()))
      throw new Error('Name must start with a letter, and have only letters, digits or underscores.');
    if (kind === 'modbus' && form.map === '') throw new Error('Choose its model.');
    const option = kind === 'gpio input' ? 'gpioInput' : kind === 'gpio output' ? 'gpioOutput' : kind;
    const columns = sensorsIn(form.columns);
    return send({
      [option]: [`${form.name.trim()}=${form.value.trim()}`],
      ...(hasColumns && columns && { columns }),
      ...(hasInterval && form.every.trim() && { every: durationMsOf('Read every', form.every) }),
      ...(kind === 'modbus' && { map: [form.map] }),
    });
  };
  const kinds = Object.entries(KINDS).map(([value, { label }]) => [value as Kind, label] as const);
  return (
    <FormDialog title="Add a sensor or input" submitLabel="Add" onSubmit={submit} onClose={onClose}>
      <SelectField label="Kind" value={kind} options={kinds} onChange={setKind} />
      {kind === 'sensor' ? (
        <SensorsField value={form.sensors} onInput={set('sensors')} />
      ) : (
        <>
          <TextField label="Name" required hint="An input of the same name is changed." {...text('name')} />
          <TextField label={KINDS[kind].field} required hint={KINDS[kind].hint} {...text('value')} />
        </>
      )}
      {kind === 'modbus' && (
        <SelectField label="Model" value={form.map} options={[['', 'Choose…'], ...MODELS]} onChange={set('map')} />
      )}
      {hasColumns && (
        <TextField
          label="Columns"
          hint="Optional: names for a row of bare values, such as 21.5,40."
          {...text('columns')}
        />
      )}
      {hasInterval && <TextField label="Read every" hint="Optional, such as 30 seconds." {...text('every')} />}
    </FormDialog>
  );
}
