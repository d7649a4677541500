import { useRef, useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import type { AlertContact } from '../../../../../core/protocol/alerts/alert-rules.ts';
import type { ContactAddress, ServicesView } from '../../../../../core/protocol/alerts/contact-services.ts';
import { newNtfyTopic } from '../../../../../core/protocol/webhooks/index.ts';
import { useAlerts } from '../../alerts.tsx';
import { gateway } from '../../api.ts';
import { Dialog, ErrorMessage, FormDialog, Segmented, TextField, UsedBy } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { FieldError, nameFor } from '../../input.ts';
import { useIsOperator, useSession } from '../../session.ts';
import { useServiceFields } from './contact-services.tsx';
import { DestinationFields, destinationsOf, NO_DESTINATIONS } from './destinations.tsx';
import { NtfyTopic } from './ntfy-topic.tsx';

const SERVICES = [
  ['ntfy', 'ntfy'],
  ['pushover', 'Pushover'],
  ['email', 'E-mail'],
  ['other', 'Other'],
] as const;
const HELP = {
  ntfy: 'Check that the app has this topic and server, and may show notifications. On Android, turn off battery saving for it. With your own server, an iPhone needs that server’s upstream-base-url setting.',
  pushover: 'Check that the app is logged in, that its trial has not ended, and that it may show critical alerts.',
  email: 'Look in the spam folder, and check the address. Mail can take a few minutes.',
  other: 'The service accepted the test. Check that the address is that of the right chat or channel.',
};

interface Props {
  /** If true, the dialog sets the user's own contact. Otherwise it edits `contact`, or without one, adds a new contact. */
  isMine?: boolean;
  contact?: AlertContact | undefined;
  onSaved?: (name: string) => void;
  onClose: () => void;
}

/** Adds or edits a recipient of alerts. The contact is saved once the user confirms that a test notification has arrived. */
export function ContactDialog(props: Props) {
  const [{ data, error }, view] = [useGateway(ALERTS.services, {}), useAlerts().data];
  const title = props.isMine ? 'Your phone' : props.contact ? `Change ${props.contact.name}` : 'New contact';
  if (data && view) return <Steps {...props} title={title} services={data} contacts={view.contacts ?? []} />;
  return error ? (
    <Dialog title={title} onClose={props.onClose}>
      <ErrorMessage error={error} />
      <button type="button" class="quiet" onClick={props.onClose}>
        Close
      </button>
    </Dialog>
  ) : null;
}

function Steps(props: Props & { title: string; services: ServicesView; contacts: AlertContact[] }) {
  const { isMine, services } = props;
  const [isOperator, { reload }, username] = [useIsOperator(), useAlerts(), useSession()?.username ?? ''];
  const [contacts] = useState(props.contacts);
  const known = isMine ? contacts.find((each) => each.isMine) : props.contact;
  const [revision] = useState(known?.revision);
  const [service, setService] = useState<keyof typeof HELP>(known ? (known.service ?? 'other') : 'ntfy');
  const [step, setStep] = useState<'edit' | 'confirm' | 'help'>('edit');
  const [topic] = useState(newNtfyTopic);
  const to = known?.service === 'email' ? known.label : '';
  const [form, setForm] = useState({ name: '', user: '', server: services.ntfy, to, userKey: '' });
  const [other, setOther] = useState(NO_DESTINATIONS);
  const isFirst = isOperator && contacts.length === 0;
  const [site, replace] = [useServiceFields(services), useRef(known !== undefined)];
  const isReady = { ntfy: true, pushover: services.hasPushover, email: services.hasMail, other: isOperator };
  // Shows the site's email or Pushover settings until a contact uses that service. This dialog saves a contact only after a test message
  // has arrived, so without a contact the settings are untested and may be wrong.
  const needsSetup =
    isOperator && (service === 'email' || service === 'pushover') && !contacts.some((each) => each.service === service);
  const bind = (name: keyof typeof form) => ({
    name,
    required: true,
    value: form[name],
    onInput: (value: string) => setForm((old) => ({ ...old, [name]: value })),
  });
  const server = form.server.trim().replace(/^(?!\w+:\/\/)/, 'https://');
  const address = (): ContactAddress => {
    if (service === 'email') return { service, to: form.to.split(/[\s,;]+/).filter(Boolean) };
    return service === 'pushover' ? { service, userKey: form.userKey.trim() } : { service: 'ntfy', topic, server };
  };
  const reach = () => {
    if (service !== 'other') return { address: address() };
    const [destination, another] = destinationsOf(other);
    if (destination && !another) return { destination };
    throw new FieldError('Webhook URL', 'Enter either a webhook URL or e-mail addresses.');
  };
  const test = async () => {
    const key = service === 'email' ? 'mail' : 'pushover';
    if (needsSetup) await gateway(ALERTS.setServices, { body: { [key]: site.read()[key] } });
    const [result] = (await gateway(ALERTS.testContact, { body: reach() })).results;
    if (!result?.ok) throw new Error(`The test was not sent: ${result?.reason}.`);
    setStep('confirm');
    return 'stay open';
  };
  const save = async () => {
    const label = isMine ? username.replace('login link', 'owner') : form.name.trim();
    const taken = contacts.map(({ name }) => name);
    const user = form.user.trim() || undefined;
    const body = { name: known?.name ?? nameFor(label, taken), ...reach(), isMine, user, replace: replace.current };
    const { name } = await (isOperator
      ? gateway(ALERTS.addContact, { query: { revision }, body })
      : gateway(ALERTS.setOwnContact, { body: { address: address() } }));
    replace.current = true;
    reload();
    props.onSaved?.(name);
  };
  const dialog = { title: props.title, onClose: props.onClose };
  if (step === 'confirm')
    return (
      <FormDialog {...dialog} submitLabel="It arrived" onSubmit={save}>
        <p role="status">A test is on its way. Did it arrive?</p>
        {isFirst && !form.user.trim() && (
          <p class="hint">
            The first contact also hears of the site’s problems, such as a full disk. Settings can change that.
          </p>
        )}
        {!isOperator && <p class="hint">An operator chooses which alarms notify you.</p>}
        <button type="button" class="quiet" onClick={() => setStep('help')}>
          Nothing arrived
        </button>
      </FormDialog>
    );
  const offered = SERVICES.filter(([each]) => isOperator || isReady[each]);
  return (
    <FormDialog {...dialog} submitLabel="Send a test" onSubmit={test}>
      {step === 'help' && <p role="alert">{HELP[service]}</p>}
      {!isMine && !known && <TextField label="Name" {...bind('name')} />}
      {!isMine && !known && (
        <TextField
          label="Belongs to"
          placeholder="optional"
          hint="A username. The contact gets only the alerts that this user may see."
          {...bind('user')}
          required={false}
        />
      )}
      <Segmented label="Service" value={service} options={offered} onChange={setService} />
      {service === 'ntfy' && <NtfyTopic server={server} topic={topic} />}
      {service === 'ntfy' && isOperator && (
        <TextField label="ntfy server" hint="Change this only if you run your own." {...bind('server')} />
      )}
      {service === 'pushover' && (
        <TextField
          label="User key"
          hint="Shown in the Pushover app, which is paid. A critical alarm rings every minute until it is answered."
          {...bind('userKey')}
        />
      )}
      {service === 'email' && <TextField label="E-mail address" {...bind('to')} />}
      {needsSetup && site[service]}
      {service === 'other' && <p class="hint">Telegram, Slack, Discord, Microsoft Teams or any webhook.</p>}
      {service === 'other' && <DestinationFields form={other} onChange={setOther} />}
      {known && isOperator && <UsedBy contact={known.name} remove="false" />}
    </FormDialog>
  );
}
