import type { ComponentChildren } from 'preact';
import { isFailure } from '../../../../../core/device/setup/report.ts';
import type { DeviceSnapshot } from '../../../../../core/operations/device-view.ts';
import type { PiSetup } from '../../../../../core/operations/pi.ts';
import { inputTone } from '../../alert-tone.ts';
import { PAGE_ALERTS, useActiveAlerts } from '../../alerts.tsx';
import { AttentionList, alertItem } from '../../components/attention.tsx';
import { Card, ErrorMessage } from '../../components/index.ts';
import { useOverview } from '../../live.ts';
import { useUrl } from '../../router.ts';
import { noticesOf } from './setup.tsx';
import type { Shadow } from './shadow-text.ts';

interface Props {
  site: string;
  name: string;
  entry: DeviceSnapshot | undefined;
  setup: PiSetup | { unavailable: string } | undefined;
  shadow: Shadow | undefined;
}

/** A device's firing alerts, failed inputs, lost readings and settings that need attention; nothing if it has none. */
export function DeviceProblems({ site, name, entry, setup, shadow }: Props) {
  const { active, error } = useActiveAlerts({ devices: [name], limit: PAGE_ALERTS });
  const items = active.filter(({ state, isSite }) => state === 'firing' && !isSite).map(alertItem);
  const add = (badge: string, text: string, hint?: ComponentChildren) =>
    items.push({ key: text, tone: 'bad', badge, text, hint });
  const { poll, inputs = [] } = entry?.meta ?? {};
  // An offline device's last report is outdated.
  for (const metric of entry?.availability === 'offline' ? [] : inputs) {
    const status = entry?.metrics[metric] === null ? 'It cannot be read.' : entry?.metrics[metric];
    if (typeof status === 'string' && inputTone(status) === 'bad')
      add('Failed', `Input ${metric.replace(/_status$/, '')}: ${status}`);
  }
  if (useOverview()?.delivery?.lostBy.includes(`${site}/${name}`))
    add(
      'Lost',
      'This device lost readings that it had not yet delivered, as in a power cut.',
      <a href="/cluster/dead-letters">Review the loss</a>,
    );
  const href = `/devices/${name}/settings${useUrl().search}`;
  const warn = (badge: string, text: string) => items.push({ key: text, tone: 'warn', badge, text, href });
  const pi = setup && 'changes' in setup ? setup : undefined;
  const failure = noticesOf(pi).findLast(isFailure);
  if (failure) warn('Not applied', `A change of its sensors and inputs was ${failure.state}.`);
  if (pi?.needsReboot) warn('Reboot', 'The Pi needs a reboot for its sensors.');
  const conflicts = Object.keys(shadow?.conflicts ?? {});
  if (conflicts.length > 0) warn('Conflict', `Conflicting values were set for ${conflicts.join(', ')}.`);
  return (
    <>
      <ErrorMessage error={error} />
      {poll && poll.state !== 'ok' && <ErrorMessage error={new Error(poll.error)} />}
      {items.length > 0 && (
        <Card id="problems">
          <AttentionList items={items} />
        </Card>
      )}
    </>
  );
}
