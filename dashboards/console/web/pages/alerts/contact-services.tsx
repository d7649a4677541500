import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import { MAIL_PORT, mailSecurityOf } from '../../../../../core/protocol/alerts/alert-selection.ts';
import type { ContactServices, ServicesView } from '../../../../../core/protocol/alerts/contact-services.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField } from '../../components/index.ts';
import { numberOf } from '../../input.ts';

const SECRET = { type: 'password', autocomplete: 'new-password' } as const;
const SECURITY = [
  ['starttls', 'STARTTLS'],
  ['tls', 'TLS'],
] as const;

export function Tick(props: { label: string; checked: boolean; onChange: (checked: boolean) => void }) {
  return (
    <label>
      <input type="checkbox" checked={props.checked} onChange={() => props.onChange(!props.checked)} /> {props.label}
    </label>
  );
}

/** The fields of the site's mail server and Pushover application. An empty secret keeps the saved one. */
export function useServiceFields({ mail, hasPushover }: ServicesView) {
  const [form, setForm] = useState<Record<string, string | number | undefined>>({ port: MAIL_PORT, ...mail });
  const bind = (name: string) => ({
    name,
    value: String(form[name] ?? ''),
    onInput: (value: string) => setForm((old) => ({ ...old, ...(name === 'port' && { security: '' }), [name]: value })),
  });
  const text = (name: string) => bind(name).value.trim() || undefined;
  const security = (text('security') ?? mailSecurityOf(Number(text('port')))) as 'tls' | 'starttls';
  const read = (): ContactServices => {
    const [host, token, port] = [text('host'), text('token'), numberOf('Port', bind('port').value)];
    const login = { username: text('username'), password: bind('password').value || undefined };
    const server = { port, security, ...login, from: text('from'), ca: bind('ca').value || undefined };
    return { mail: host ? { host, ...server } : mail && null, pushover: token ? { token } : undefined };
  };
  const email = (
    <>
      <TextField
        label="Mail server"
        placeholder="smtp.example.com"
        hint="Entered once for the site."
        {...bind('host')}
      />
      <div class="field-row">
        <TextField label="Port" {...bind('port')} />
        <SelectField label="Encryption" value={security} options={SECURITY} onChange={bind('security').onInput} />
      </div>
      <TextField label="Username" {...bind('username')} />
      <TextField
        label="Password"
        placeholder={mail?.username ? 'unchanged' : ''}
        hint="Gmail, iCloud, Yahoo and Fastmail refuse your usual password: create an app password there. Outlook.com and Hotmail refuse all passwords, and so do most Microsoft 365 accounts."
        {...SECRET}
        {...bind('password')}
      />
      <details>
        <summary>Sender and certificate</summary>
        <TextField label="Sender" placeholder="the username" {...bind('from')} />
        <TextField
          label="Trusted certificate"
          hint="As PEM, if the server has no public one."
          {...bind('ca')}
          name="ca smtp-ca"
        />
      </details>
    </>
  );
  const pushover = (
    <TextField
      label="Pushover API token"
      placeholder={hasPushover ? 'unchanged' : ''}
      hint="Create one application for the site at pushover.net/apps/build."
      {...SECRET}
      {...bind('token')}
    />
  );
  return { email, pushover, read };
}

export function ServicesDialog({ services, onClose }: { services: ServicesView; onClose: () => void }) {
  const { email, pushover, read } = useServiceFields(services);
  const [ntfy, setNtfy] = useState(services.ntfy);
  const [allowsStaff, setAllowsStaff] = useState(services.allowsStaff);
  const [revision] = useState(services.revision);
  const save = () =>
    gateway(ALERTS.setServices, {
      query: { revision },
      body: { ...read(), allowsStaff, ...(ntfy !== services.ntfy && { ntfy: ntfy.trim() || null }) },
    });
  return (
    <FormDialog title="Services for contacts" submitLabel="Save services" onSubmit={save} onClose={onClose}>
      <Tick
        label="Let staff set their own contact from these services"
        checked={allowsStaff}
        onChange={setAllowsStaff}
      />
      <TextField label="ntfy server" name="ntfy" hint="For new contacts." value={ntfy} onInput={setNtfy} />
      {pushover}
      {email}
    </FormDialog>
  );
}
