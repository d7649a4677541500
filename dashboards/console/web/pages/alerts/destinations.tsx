import type { AlertDestination } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { WEBHOOK_SERVICES, type WebhookFormat } from '../../../../../core/protocol/webhooks/index.ts';
import { SelectField, TextField } from '../../components/index.ts';

export const NO_DESTINATIONS = { webhook: '', format: '' as WebhookFormat | '', to: '', smtp: '', from: '', ca: '' };
export type DestinationForm = typeof NO_DESTINATIONS;

const FORMATS = [
  ['', 'Detect from the URL'] as const,
  ...WEBHOOK_SERVICES.map(({ name, title }) => [name, title] as const),
];

interface Props {
  form: DestinationForm;
  onChange: (change: (old: DestinationForm) => DestinationForm) => void;
}

export function DestinationFields({ form, onChange }: Props) {
  const set = (key: keyof DestinationForm) => (value: string) => onChange((old) => ({ ...old, [key]: value }));
  const bind = (key: keyof DestinationForm) => ({ value: form[key], onInput: set(key) });
  const example = WEBHOOK_SERVICES.find(({ name }) => name === form.format)?.example;
  return (
    <>
      <div class="field-row">
        <TextField label="Webhook URL" name="url" placeholder={example ?? 'optional'} {...bind('webhook')} />
        <SelectField label="Format" value={form.format} options={FORMATS} onChange={set('format')} />
      </div>
      <TextField
        label="E-mail to"
        name="to"
        placeholder="optional"
        hint="Separate addresses with commas."
        {...bind('to')}
      />
      {form.to.trim() !== '' && (
        <>
          <div class="field-row">
            <TextField
              label="SMTP server"
              name="smtp"
              placeholder="smtps://user:password@host"
              required
              {...bind('smtp')}
            />
            <TextField label="Sender" name="from" placeholder="the login" {...bind('from')} />
          </div>
          <TextField
            label="Trusted certificate"
            name="ca"
            placeholder="optional"
            hint="For a server without a public certificate, paste its CA or its own certificate as PEM."
            {...bind('ca')}
          />
        </>
      )}
    </>
  );
}

export function destinationsOf(form: DestinationForm): AlertDestination[] {
  const text = (key: keyof DestinationForm): string | undefined => form[key].trim() || undefined;
  const url = text('webhook');
  const to = form.to.split(/[\s,;]+/).filter(Boolean);
  const destinations: AlertDestination[] = [];
  if (url !== undefined) destinations.push({ channel: 'webhook', url, format: form.format || undefined });
  if (to.length > 0)
    destinations.push({ channel: 'email', to, smtp: form.smtp.trim(), from: text('from'), ca: text('ca') });
  return destinations;
}
