import { useState } from 'preact/hooks';
import { SHIPPED_MAPS } from '../../../../../core/inputs/modbus/shipped-maps.ts';
import { POLLING } from '../../../../../core/operations/adding.ts';
import { DEVICES } from '../../../../../core/operations/devices.ts';
import { gateway } from '../../api.ts';
import { SelectField, TextField } from '../../components/index.ts';
import { durationMsOf, FieldError, optional } from '../../input.ts';
import { useOverview } from '../../live.ts';
import { navigate } from '../../router.ts';
import { linesOf, PreviewForm } from './preview-form.tsx';
import { Values } from './row-parts.tsx';

const LINKS = { tcp: 'Network (Modbus TCP)', 'rtu+tcp': 'Serial server (RTU over TCP)', rtu: 'Serial port (RS-485)' };
const WHOLE_URL = /^\s*[\w+-]+:\/\//;
const PARITIES = Object.entries({ '': 'None', even: 'Even', odd: 'Odd' });
const MODELS = Object.entries(SHIPPED_MAPS).map(([name, { description }]) => [name, description] as const);
const OTHER = 'other';
const MAP = 'registers:\n  - { name: temperature, input: 0, type: int16, scale: 0.1 }';
const MODBUS = { link: 'tcp', unit: '', baud: '', parity: '', model: '', map: '' };
const EMPTY = { ...MODBUS, name: '', url: '', headers: '', everyMs: '', node: '' };

function urlOf({ url, link, unit, baud, parity }: typeof EMPTY, isHttp: boolean): string {
  if (WHOLE_URL.test(url)) return url.trim();
  if (isHttp) return `http://${url.trim()}`;
  const given = Object.entries({ unit, ...(link === 'rtu' && { baud, parity }) }).filter(([, text]) => text.trim());
  return `${link}://${url.trim()}?${given.map(([key, text]) => `${key}=${text.trim()}`).join('&')}`.replace(/\?$/, '');
}

export function AddPolled(props: { site: string; kind: 'modbus' | 'http'; onDone: (() => void) | undefined }) {
  const { site, kind, onDone } = props;
  const [form, setForm] = useState(EMPTY);
  const nodes = useOverview()?.gateways.map(({ id }) => [id, id] as const) ?? [];
  // A full URL, such as `tcp://host?unit=1`, is used as typed, so the fields for the Modbus unit ID and serial settings would be ignored.
  const hasParts = kind === 'modbus' && !WHOLE_URL.test(form.url);
  const [isHttp, isSerial] = [kind === 'http', hasParts && form.link === 'rtu'];
  const set = (name: string) => (value: string) => setForm((old) => ({ ...old, [name]: value }));
  const text = (name: keyof typeof form) => ({ name, value: form[name], onInput: set(name) });
  const choice = (name: keyof typeof form) => ({ name, value: form[name], onChange: set(name) });
  const call = async (dryRun: boolean) => {
    const [everyMs, headers] = [optional(durationMsOf, 'Read every', form.everyMs), linesOf(form.headers)];
    if (!isHttp && form.model === '') throw new FieldError('Model', 'Choose its model.');
    const body = {
      kind,
      url: urlOf(form, isHttp),
      map: form.model === OTHER ? form.map : form.model,
      headers,
      everyMs,
      node: form.node,
    };
    const label = form.name.trim();
    const { device } = /^[a-z\d_.-]{1,64}$/.test(label)
      ? { device: label }
      : await gateway(DEVICES.reserve, { body: { label, dryRun } });
    return { params: { site, device }, body, ...(form.node && { gateway: form.node }) };
  };
  const preview = async () => {
    const { metrics, units = {}, problems } = await gateway(POLLING.preview, await call(true));
    const view = <Values values={metrics} units={units} />;
    return { view, notes: problems, isDoubtful: problems.length > 0 };
  };
  const save = async (): Promise<undefined> => {
    const request = await call(false);
    await gateway(POLLING.add, request);
    if (onDone) onDone();
    else navigate(`/devices/${request.params.device}`);
  };
  const example = isHttp ? 'http://192.168.1.60/status, which returns JSON' : '192.168.1.50 or 192.168.1.50:502';
  return (
    <PreviewForm input={form} preview={preview} save={save} saveLabel="Add device">
      <TextField label="Name" required maxLength={64} {...text('name')} />
      {hasParts && <SelectField label="Connection" options={Object.entries(LINKS)} {...choice('link')} />}
      <TextField label="Address" required hint={`Such as ${isSerial ? '/dev/ttyUSB0' : example}.`} {...text('url')} />
      {isSerial && <TextField label="Baud rate" placeholder="9600" {...text('baud')} />}
      {isSerial && <SelectField label="Parity" options={PARITIES} {...choice('parity')} />}
      {hasParts && (
        <TextField label="Unit ID" placeholder="1" hint="Its number on the bus, usually 1." {...text('unit')} />
      )}
      {!isHttp && (
        <SelectField
          label="Model"
          options={[['', 'Choose…'], ...MODELS, [OTHER, 'Another model']]}
          {...choice('model')}
        />
      )}
      {form.model === OTHER && (
        <TextField
          label="Register map"
          rows={6}
          required
          placeholder={MAP}
          hint="One line for each value."
          {...text('map')}
        />
      )}
      {isHttp && <TextField label="Headers" rows={2} hint="Optional, such as X-Api-Key: KEY." {...text('headers')} />}
      <TextField label="Read every" placeholder="10 seconds" {...text('everyMs')} />
      {nodes.length > 1 && <SelectField label="Read by" options={[['', 'Automatic'], ...nodes]} {...choice('node')} />}
    </PreviewForm>
  );
}
