import { useEffect, useRef, useState } from 'preact/hooks';
import { type Credentials, DEVICES } from '../../../../../core/operations/devices.ts';
import { gateway } from '../../api.ts';
import { Badge, Card, Empty, ErrorMessage, Form, Page, Segmented, TextField } from '../../components/index.ts';
import { useAction } from '../../hooks.ts';
import { useDevices } from '../../live.ts';
import { useIsOperator } from '../../session.ts';
import { AddPolled } from './add-polled.tsx';
import { CredentialsView, type Kind, KindField } from './credentials.tsx';
import { ImportFile } from './import.tsx';
import { Rejections } from './rejections.tsx';
import { Values } from './row-parts.tsx';

const NAME_RULE = 'Up to 64 letters, digits, dots, dashes and underscores. It is also the MQTT username.';

const WAYS = [
  ['sender', 'Sends readings'],
  ['modbus', 'Modbus'],
  ['http', 'Web address'],
  ['file', 'Import a file'],
] as const;

export function AddDevice({ site }: { site: string }) {
  const [added, setAdded] = useState<Credentials>();
  const [chosen, setWay] = useState<(typeof WAYS)[number][0]>('sender');
  const isOperator = useIsOperator();
  const way = isOperator && added === undefined && chosen;
  return (
    <Page
      title="Add a device"
      actions={way && <Segmented label="Source" value={way} options={WAYS} onChange={setWay} />}
    >
      {!isOperator && <Empty title="Only operators can add devices." />}
      {way === 'sender' && <AddForm site={site} onAdded={setAdded} />}
      {(way === 'modbus' || way === 'http') && <AddPolled key={way} site={site} kind={way} />}
      {way === 'file' && <ImportFile />}
      {added && <Added site={site} credentials={added} />}
    </Page>
  );
}

function AddForm({ site, onAdded }: { site: string; onAdded: (credentials: Credentials) => void }) {
  const [name, setName] = useState('');
  const [kind, setKind] = useState<Kind>('');
  const action = useAction();
  const isValid = /^(?!\.+$)[\w.-]*$/.test(name.trim());
  const submit = async (): Promise<void> => {
    if (!isValid || name.trim() === '') return;
    onAdded(await gateway(DEVICES.add, { params: { site, device: name.trim() }, body: { kind: kind || undefined } }));
  };
  return (
    <Card>
      <Form action={action} class="card-body form device-form" onSubmit={submit}>
        <TextField
          label="Name"
          placeholder="kitchen"
          required
          maxLength={64}
          value={name}
          onInput={setName}
          hint={NAME_RULE}
          error={isValid ? undefined : NAME_RULE}
        />
        <KindField
          offersHttp
          value={kind}
          onChange={setKind}
          hint="The device may use only the topics of this firmware, and its own."
        />
        <ErrorMessage error={action.error} />
        <div class="actions">
          <button type="submit" class="primary" aria-disabled={action.isBusy}>
            Add device
          </button>
          <a class="quiet" href="/devices">
            Cancel
          </a>
        </div>
      </Form>
    </Card>
  );
}

function Added({ site, credentials }: { site: string; credentials: Credentials }) {
  const { device: name } = credentials;
  // Also watches devices named NAME.CHILD, under which a hub's readings arrive.
  const { device, rows } = useDevices({ device: name, query: `${name}.`.slice(0, 100), show: 'online', limit: 20 });
  const heard = [device ?? [], rows.filter(({ id }) => id.startsWith(`${name}.`))]
    .flat()
    .filter(({ readings }) => readings > 0);
  const settings = useRef<HTMLDivElement>(null);
  // Moves focus, since the form that had it is gone.
  useEffect(() => settings.current?.focus({ preventScroll: true }), []);
  return (
    <>
      <div class="columns">
        <Card title={`Settings for ${name}`}>
          <div class="card-body device-settings" ref={settings} tabIndex={-1}>
            <CredentialsView credentials={credentials} />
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
            {heard.map(({ id, values, units }) => (
              <div key={id}>
                <a href={`/devices/${id}`}>Open {id}</a>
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
