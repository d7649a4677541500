import { useEffect, useState } from 'preact/hooks';
import { BACKUPS } from '../../../../../core/operations/backups.ts';
import { gateway } from '../../api.ts';
import { Card, ErrorMessage, Facts } from '../../components/index.ts';
import { bytes, dateAndTime } from '../../format.ts';
import { useAction, useGateway } from '../../hooks.ts';
import { useOverview } from '../../live.ts';
import { setParams, useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { NO_COPY, rememberNotice } from './notice.ts';
import { errorOf, Progress } from './parts.tsx';
import { ReadingsDialog } from './readings.tsx';
import { RestoreDialog } from './restore.tsx';
import { ScheduleDialog } from './schedule.tsx';
import { DownloadDialog, SheetDialog } from './sheet.tsx';

const REFRESH_MS = 3_000;

export function Backups() {
  const { data: view, error, reload } = useGateway(BACKUPS.get, {}, REFRESH_MS);
  const { backups, problem, isPaused, needsSheet, asksForCopy, lacksRoom, suggestsSnapshots } = view ?? {};
  const [isOperator, overview, action] = [useIsOperator(), useOverview(), useAction()];
  // Only the gateway that makes the backups knows their progress.
  const maker = backups && overview?.gateways[1] && { gateway: backups.gateway };
  const progress = (useGateway(BACKUPS.get, maker, REFRESH_MS).data ?? view)?.progress;
  const { searchParams } = useUrl();
  const linked = (['restore', 'readings'] as const).find((name) => searchParams.has(name));
  const [dialog, setDialog] = useState<'schedule' | 'sheet' | 'download' | typeof linked>(linked);
  // Removes `restore` from the URL, since the login after a restore returns here and would reopen the dialog.
  useEffect(() => linked && setParams({ [linked]: undefined }, { replace: true }), []);
  useEffect(() => void (view && rememberNotice(view)), [view]);
  const show = (next?: typeof dialog): void => {
    setDialog(next);
    reload();
  };
  const change = (body: object) => () => action.run(() => gateway(BACKUPS.set, { body }).then(reload));
  const button = (label: string, onClick: () => void, isPrimary = false) => (
    <button type="button" class={isPrimary ? 'primary' : 'quiet'} onClick={onClick}>
      {label}
    </button>
  );
  const reader = backups?.gateway ?? overview?.gateways.find(({ state }) => state === 'up')?.id;
  const [last, isSetUp] = [backups?.last, backups && !view?.isAutomatic];
  const at = (place: string): string => (place.includes('://') ? place : `${place} on ${backups?.host}`);
  return (
    <Card title="Backups" id="backups">
      <div class="card-body">
        {backups && (
          <Facts
            items={[
              ['Last good backup', last ? `${dateAndTime(last.atMs)} (${bytes(last.bytes)})` : 'None yet'],
              ...(last ? [['Where it is', at(last.file)] as const] : []),
              ['Schedule', `${backups.schedule} (${backups.timeZone}), keeping ${backups.keep}`],
              ...(last?.file.startsWith(backups.folder) ? [] : [['The next goes to', at(backups.folder)] as const]),
            ]}
          />
        )}
        {view && !backups && <p>No backups are scheduled.</p>}
        <Progress label="Backing up" progress={progress} />
        <ErrorMessage error={action.error ?? error ?? errorOf(problem)} />
        {last?.warnings?.map((warning) => (
          <p key={warning}>Warning: {warning}.</p>
        ))}
        {isPaused && <p>Resume them, unless the original site still runs.</p>}
        {lacksRoom && <p>The last daily backup was skipped, since this machine’s disk has too little room for it.</p>}
        {asksForCopy && <p>{NO_COPY}</p>}
        {needsSheet && <p>Print the recovery sheet. You need it to restore these backups.</p>}
        {suggestsSnapshots && <p>On a site this large, snapshots are much faster and smaller than files.</p>}
        {isOperator && view && (
          <div class="actions">
            {isPaused && button('Resume backups', change({ resume: true }), true)}
            {view.hasDamage && button('Acknowledge lost backups', change({ ack: true }))}
            {button(isSetUp ? 'Change backups' : 'Set up backups', () => show('schedule'), !isSetUp)}
            {suggestsSnapshots && button('Use snapshots', change({ kind: 'snapshots' }))}
            {button('Recovery sheet', () => show('sheet'), needsSheet)}
            {button('Download a backup', () => show('download'))}
            {button('Bring back readings', () => show('readings'))}
            {overview?.devices.total === 0 && button('Restore a backup', () => show('restore'))}
          </div>
        )}
      </div>
      {dialog === 'schedule' && view && <ScheduleDialog view={view} onClose={() => show()} />}
      {dialog === 'sheet' && <SheetDialog onClose={() => show()} />}
      {dialog === 'download' && <DownloadDialog onClose={() => show()} />}
      {dialog === 'readings' && isOperator && view && reader && (
        <ReadingsDialog maker={reader} onClose={() => show()} />
      )}
      {dialog === 'restore' && <RestoreDialog onClose={() => show()} />}
    </Card>
  );
}
