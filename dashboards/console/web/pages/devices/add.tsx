import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Credentials } from '../../../../../core/operations/accounts.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { type InstallLine, PI } from '../../../../../core/operations/pi.ts';
import type { DeviceList } from '../../../model/types.ts';
import { gateway } from '../../api.ts';
import {
  Badge,
  Card,
  Dialog,
  Empty,
  ErrorMessage,
  Form,
  Page,
  Segmented,
  SelectField,
  TextField,
} from '../../components/index.ts';
import { useAction, useApi } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { AddPolled } from './add-polled.tsx';
import { CredentialsView, type Kind, SENDERS } from './credentials.tsx';
import { ImportFile } from './import.tsx';
import { FlashCard, PasteLine, SensorsField, sensorsIn } from './pi.tsx';
import { Rejections } from './rejections.tsx';
import { Values } from './row-parts.tsx';

type Way = Kind | 'modbus' | 'poll';

const REFRESH_MS = 1_000;
const WAYS = new Map<Way, string>([...SENDERS, ['modbus', 'Modbus'], ['poll', 'Web address']]);
/** How each sort of device can connect, the likeliest way first. */
const SORTS: Record<string, Way[]> = {
  Plug: ['shelly-gen2', 'shelly-gen1', 'tasmota', 'esphome', 'zigbee2mqtt'],
  'Zigbee sensor': ['zigbee2mqtt', 'tasmota'],
  Meter: ['modbus', 'poll', 'shelly-gen2', 'shelly-gen1', 'tasmota', 'esphome'],
  'Raspberry Pi': [''],
  Other: [...WAYS.keys()],
};
const HINTS = {
  device: 'Such as Cold room.',
  bridge: 'Name your Zigbee bridge. Add it only once: every device that you pair with it then appears by itself.',
};

export function AddDevice({ site }: { site: string }) {
  const [isFile, setFile] = useState(false);
  const [isAdded, setAdded] = useState(false);
  const isOperator = useIsOperator();
  const toggle = (
    <button type="button" class="quiet" onClick={() => setFile(!isFile)}>
      {isFile ? 'Connect a device' : 'Import a file'}
    </button>
  );
  return (
    <Page title="Add a device" actions={isOperator && !isAdded && toggle}>
      {!isOperator && <Empty title="Only operators can add devices." />}
      {isOperator && (isFile ? <ImportFile /> : <Steps site={site} onAdded={() => setAdded(true)} />)}
    </Page>
  );
}

export function AddDeviceDialog({ site, onClose }: { site: string; onClose: () => void }) {
  const [isAdded, setAdded] = useState(false);
  return (
    <Dialog title="Add a device" onClose={onClose}>
      <Steps site={site} onAdded={() => setAdded(true)} onDone={onClose} />
      <div class="actions">
        <button type="button" class={isAdded ? 'primary' : 'quiet'} onClick={onClose}>
          {isAdded ? 'Done' : 'Cancel'}
        </button>
      </div>
    </Dialog>
  );
}

/** The steps of adding a device. Calls `onAdded` when it shows the new login, or `onDone` after adding a polled device, which has none. */
function Steps({ site, onAdded, onDone }: { site: string; onAdded: () => void; onDone?: () => void }) {
  const [{ sort, way }, choose] = useState<{ sort: string; way?: Way | undefined }>({ sort: '' });
  const [name, setName] = useState('');
  const [added, setAdded] = useState<Credentials | InstallLine>();
  const [sensorText, setSensorText] = useState('');
  const action = useAction();
  const label = name.trim();
  const [isPi, sensors] = [sort === 'Raspberry Pi', sensorsIn(sensorText)];
  if (added)
    return (
      <Added site={site} name={added.device} label={label}>
        {'line' in added ? <PasteLine {...added} /> : <CredentialsView credentials={added} />}
        {isPi && <FlashCard name={added.device} sensors={sensors} />}
      </Added>
    );
  const add = async (kind: Kind): Promise<void> => {
    // Checks the sensors before the name is taken. A card needs a name that is also a host name.
    if (isPi && sensors) await gateway(PI.sensors, { query: { check: sensors.join() } });
    const isName = (isPi ? /^(?!-)[a-z\d-]{0,62}[a-z\d]$/ : /^(?!\.+$)[\w.-]{1,64}$/).test(label);
    const { device } = isName ? { device: label } : await gateway(DEVICES.reserve, { body: { label } });
    const params = { site, device };
    const credentials = await gateway(DEVICES.add, { params, body: { kind: kind || undefined } });
    setAdded(isPi ? await gateway(PI.line, { params, body: { sensors } }) : credentials);
    onAdded();
  };
  const ways = SORTS[sort]?.map((each) => [each, WAYS.get(each)] as const) ?? [];
  const isPolled = way === 'modbus' || way === 'poll';
  const hint = way === 'zigbee2mqtt' || sort === 'Zigbee sensor' ? HINTS.bridge : HINTS.device;
  return (
    <>
      <Card title="What is it?">
        <div class="card-body form device-form device-sort">
          <Segmented
            label="Sort of device"
            value={sort}
            options={Object.keys(SORTS).map((each) => [each, each])}
            onChange={(sort) => choose({ sort, way: SORTS[sort]?.[0] })}
          />
          {ways.length > 1 && (
            <SelectField label="Firmware" value={way ?? ''} options={ways} onChange={(way) => choose({ sort, way })} />
          )}
          {way !== undefined && !isPolled && (
            <Form action={action} onSubmit={() => add(way)}>
              <TextField
                label="Name"
                name="label"
                required
                maxLength={100}
                value={name}
                onInput={setName}
                hint={hint}
              />
              {isPi && <SensorsField value={sensorText} onInput={setSensorText} />}
              <ErrorMessage error={action.error} />
              <button type="submit" class="primary" aria-disabled={action.isBusy}>
                Add device
              </button>
            </Form>
          )}
        </div>
      </Card>
      {isPolled && <AddPolled key={way} site={site} kind={way === 'poll' ? 'http' : way} onDone={onDone} />}
    </>
  );
}

function Added(props: { site: string; name: string; label: string; children: ComponentChildren }) {
  const { site, name, label } = props;
  // Polls, since only one component at a time may stream devices with `useDevices`, and the page behind this dialog does. The second
  // request finds the devices behind a bridge such as zigbee2mqtt, which are named NAME.CHILD.
  const own = useApi<DeviceList>(`/api/devices?ids=${name}`, REFRESH_MS).data?.rows ?? [];
  const near = useApi<DeviceList>(`/api/devices?query=${name}.&show=online&limit=20`, REFRESH_MS).data?.rows ?? [];
  const heard = [...own, ...near.filter(({ id }) => id.startsWith(`${name}.`))].filter(({ readings }) => readings > 0);
  const settings = useRef<HTMLDivElement>(null);
  // Moves focus, since the form that had it is gone.
  useEffect(() => settings.current?.focus({ preventScroll: true }), []);
  return (
    <>
      <div class="columns">
        <Card title={`Settings for ${label}`}>
          <div class="card-body device-settings" ref={settings} tabIndex={-1}>
            {props.children}
          </div>
        </Card>
        <Card title="First reading">
          <div class="card-body">
            <p role="status">
              {heard.length === 0 ? (
                <Badge>Waiting for the first reading…</Badge>
              ) : (
                <Badge tone="ok">The first reading has arrived</Badge>
              )}
            </p>
            {heard.map(({ id, name, values, units }) => (
              <div key={id}>
                <a href={`/devices/${id}`}>Open {name}</a>
                <Values values={values} units={units ?? {}} max={12} />
              </div>
            ))}
            {heard.length === 0 && (
              <p class="hint">
                It appears here as soon as the device publishes. If its login or a message is rejected, the reason
                appears below.
              </p>
            )}
          </div>
        </Card>
      </div>
      <Rejections params={{ site, device: name }} refreshMs={3_000} />
    </>
  );
}
