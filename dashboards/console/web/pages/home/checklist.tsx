import { Circle, CircleCheck } from 'lucide';
import { useEffect, useState } from 'preact/hooks';
import { BACKUPS } from '../../../../../core/operations/backups.ts';
import { reservationAdvice, STEP_LABELS } from '../../../../../core/operations/settings.text.ts';
import { type ChecklistStep, SETTINGS } from '../../../../../core/operations/settings.ts';
import { useAlerts } from '../../alerts.tsx';
import { gateway } from '../../api.ts';
import { Card, ErrorMessage, Icon } from '../../components/index.ts';
import { useAction, useGateway, useResource } from '../../hooks.ts';
import { checklist, useSession } from '../../session.ts';
import { chosenUnits } from '../../units.ts';
import { OwnLoginDialog } from '../account/own-login.tsx';
import { RecoveryCodeDialog } from '../account/recovery-code.tsx';
import { hasOwnPassword } from '../account/users.tsx';
import { ContactDialog } from '../alerts/contact-dialog.tsx';
import { HeartbeatDialog } from '../alerts/heartbeat.tsx';
import { RuleDialog } from '../alerts/rule-form.tsx';
import { ScheduleDialog } from '../backups/schedule.tsx';
import { SheetDialog } from '../backups/sheet.tsx';
import { AddDeviceDialog } from '../devices/add.tsx';

const REFRESH_MS = 3_000;

/** The setup checklist of a new site. It sends no request unless the session says that the site shows the checklist. */
export function SetupChecklist({ site }: { site: string }) {
  const [isShown, setShown] = useState(checklist.isShown);
  const [open, setOpen] = useState<ChecklistStep>();
  const [action, alerts, session] = [useAction(), useAlerts(), useSession()];
  const body = { timeZone: new Intl.DateTimeFormat().resolvedOptions().timeZone };
  const load = (signal: AbortSignal) => gateway(SETTINGS.checklist, { body, signal });
  const { data, reload } = useResource(isShown ? 'checklist' : undefined, load, REFRESH_MS);
  const backups = useGateway(BACKUPS.get, open === 'backup' ? {} : undefined);
  const hide = (): void => {
    checklist.isShown = false;
    setShown(false);
  };
  // Hides a finished checklist only when no step's dialog is open, since that dialog may still show a recovery code to print.
  useEffect(() => void (data?.isShown === false && !open && hide()), [data, open]);
  if (data?.region === undefined) return null;

  const { timeZone, units } = data.region;
  const saveRegion = async (): Promise<void> => {
    chosenUnits.site = (await gateway(SETTINGS.set, { body: { timeZone, units } })).settings.units;
    reload();
  };
  const onClose = (): void => {
    setOpen(undefined);
    reload();
  };
  const steps: Record<ChecklistStep, [hint: string, button?: string]> = {
    login: ['With a password that you choose.', 'Create login'],
    region: [`${timeZone.replaceAll('_', ' ')}, ${units === 'us' ? '°F and gallons' : '°C and litres'}.`, 'Use these'],
    phone: ['So that alarms reach you.', 'Connect phone'],
    device: ['Done at its first reading.', 'Connect device'],
    alarm: data.done.device ? ['Be told when a limit is passed.', 'Set alarm'] : ['This needs a device.'],
    heartbeat: ['Without one, a power cut tells nobody.', 'Set heartbeat'],
    backup: ['Done when the first one is on a USB drive or a server, and you have its recovery sheet.', 'Choose where'],
    recoveryCode: hasOwnPassword(session?.username)
      ? ['In case you forget your password.', 'Get code']
      : ['This needs your own login.'],
  };
  const dialogs = {
    login: () => <OwnLoginDialog onClose={onClose} />,
    phone: () => <ContactDialog isMine onClose={onClose} />,
    device: () => <AddDeviceDialog site={site} onClose={onClose} />,
    alarm: () => <RuleDialog onSaved={alerts.reload} onClose={onClose} />,
    heartbeat: () => <HeartbeatDialog onSaved={reload} onClose={onClose} />,
    backup: () =>
      backups.data &&
      (backups.data.needsSheet && !backups.data.asksForCopy ? (
        <SheetDialog onClose={onClose} />
      ) : (
        <ScheduleDialog view={backups.data} onClose={onClose} />
      )),
    recoveryCode: () => <RecoveryCodeDialog onClose={onClose} />,
  };
  const all = Object.keys(steps) as ChecklistStep[];
  const done = { ...data.done, heartbeat: data.hasHeartbeat };
  const left = all.filter((step) => !done[step]);
  const button = (label: string, onClick: () => void, isNext = false) => (
    <button type="button" class={isNext ? 'primary' : 'quiet'} onClick={onClick}>
      {label}
    </button>
  );
  const row = (step: ChecklistStep) => {
    const [hint, label] = done[step] ? [] : steps[step];
    const begin = () => (step === 'region' ? action.run(saveRegion) : setOpen(step));
    return (
      <li key={step} data-done={done[step]}>
        <Icon of={hint ? Circle : CircleCheck} />
        <div>
          <b>{STEP_LABELS[step]}</b>
          <p class={hint ? 'hint' : 'visually-hidden'}>
            {hint ?? 'Done'} {hint && step === 'region' && <a href="/settings">Choose others</a>}
          </p>
        </div>
        {label && button(label, begin, step === left[0])}
      </li>
    );
  };
  const dismiss = () => action.run(() => gateway(SETTINGS.checklist, { body: { isShown: false } }).then(hide));
  // A restore is refused once the site has a contact, a device or a rule.
  const canRestore = !(data.done.phone || data.done.device || data.done.alarm);
  return (
    <>
      <Card id="setup" title="Set up your site" actions={button('Dismiss', dismiss)}>
        {canRestore && (
          <div class="card-body">
            <p class="hint">
              Replacing a machine? <a href="/cluster/backups?restore">Restore its backup</a> instead.
            </p>
          </div>
        )}
        <ErrorMessage error={action.error ?? backups.error} />
        <ol>{all.map(row)}</ol>
        {data.dhcp && (
          <div class="card-body">
            <p class="hint">{reservationAdvice(data.dhcp)}</p>
          </div>
        )}
      </Card>
      {open && open !== 'region' && dialogs[open]()}
    </>
  );
}
