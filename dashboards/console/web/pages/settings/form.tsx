import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import { expiringText, overrideText, SETTING_LABELS } from '../../../../../core/operations/settings.text.ts';
import {
  type Expiring,
  SETTINGS,
  type SettingName,
  type SettingsChange,
  type SettingsView,
} from '../../../../../core/operations/settings.ts';
import { NOBODY } from '../../../../../core/protocol/alerts/alert-selection.ts';
import { gateway } from '../../api.ts';
import { FormDialog, SelectField, TextField, UnitsField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { chosenUnits } from '../../units.ts';

type Edits = Partial<Record<SettingName, string>> & Pick<SettingsView['saved'], 'units'>;

const HINTS: Record<SettingName, string> = {
  timeZone: 'For schedules, daily totals and backups. A schedule for 06:00 then runs at 06:00 in this zone.',
  units: 'For notifications and reports, and for users and boards that have not chosen. Readings are stored as before.',
  notify:
    'Hears of every problem, such as a filling disk, and of alarms that name no one. Add contacts on the Alerts page.',
  retentionDays: 'The number of days to keep every reading, or "forever".',
  publicUrl: 'The address at which people open this console, such as https://farm.example/lattice.',
  trustedProxies: 'The IP addresses of your reverse proxies, separated by commas.',
  allowedOrigins: 'Your own web pages that may call this site with a password, such as https://app.example.',
};

/** Sends only the edited fields, so that it keeps another operator's change to the others. */
export function SettingsForm({ view, onSaved, onClose }: { view: SettingsView; onSaved(): void; onClose(): void }) {
  const [edits, setEdits] = useState<Edits>({});
  const [pending, setPending] = useState<{ change: SettingsChange; expiring: Expiring }>();
  const contacts = useGateway(ALERTS.view, { query: { limit: 0, warnings: 'false' } }).data?.contacts ?? [];
  const save = async (body: SettingsChange) => {
    chosenUnits.site = (await gateway(SETTINGS.set, { body })).settings.units;
    onSaved();
  };
  const check = async () => {
    const change = changeOf(edits);
    const { expiring } = await gateway(SETTINGS.preview, { body: change });
    if (expiring === undefined) return save(change);
    setPending({ change, expiring });
    return 'stay open';
  };
  const field = (name: SettingName) => {
    const override = view.overrides.find((each) => each.name === name);
    if (override !== undefined) return <p key={name}>{overrideText(override, view.saved)}</p>;
    const value = edits[name] ?? [view.settings[name]].flat().join(', ');
    const props = { label: SETTING_LABELS[name], hint: HINTS[name], value };
    const edit = (text: string | null) => setEdits((old) => ({ ...old, [name]: text }));
    if (name === 'units')
      return <UnitsField key={name} {...props} value={value === 'us' ? value : 'metric'} onChange={edit} />;
    if (name === 'notify') {
      const names = [...new Set([...contacts.map((contact) => contact.name), NOBODY, value || NOBODY])];
      return (
        <SelectField
          key={name}
          {...props}
          value={value || NOBODY}
          options={names.map((each) => [each, each === NOBODY ? 'Nobody' : each] as const)}
          onChange={edit}
        />
      );
    }
    if (name !== 'timeZone') return <TextField key={name} {...props} onInput={edit} />;
    const zones = [...new Set([view.settings.timeZone, 'UTC', ...Intl.supportedValuesOf('timeZone')])].sort();
    return <SelectField key={name} {...props} options={zones.map((zone) => [zone, zone] as const)} onChange={edit} />;
  };
  // The keys make the confirmation a new dialog with its focus on Cancel, so that a second Enter deletes nothing.
  return pending ? (
    <FormDialog
      key="confirm"
      title="Delete older readings?"
      submitLabel="Delete and save"
      isDanger
      onSubmit={() => save({ ...pending.change, confirm: true })}
      onClose={onClose}
    >
      <p>{expiringText(pending.expiring)}</p>
    </FormDialog>
  ) : (
    <FormDialog key="edit" title="Site settings" submitLabel="Save" onSubmit={check} onClose={onClose}>
      {(Object.keys(HINTS) as SettingName[]).map(field)}
    </FormDialog>
  );
}

/** An emptied field restores its default. The gateway checks the values. */
function changeOf(edits: Edits): SettingsChange {
  const { timeZone, units, retentionDays, publicUrl, trustedProxies, allowedOrigins, notify } = edits;
  const listOf = (text: string | undefined) => text?.split(/[\s,]+/).filter(Boolean);
  const days = retentionDays?.trim().toLowerCase();
  return {
    timeZone,
    units,
    notify,
    retentionDays:
      days === ''
        ? null
        : days && /^\d+ *(d|days?)?$/.test(days)
          ? Number.parseInt(days, 10)
          : (days as 'forever' | undefined),
    publicUrl: publicUrl?.trim() === '' ? null : publicUrl?.trim(),
    trustedProxies: listOf(trustedProxies),
    allowedOrigins: listOf(allowedOrigins),
  };
}
