import type { ComponentChildren } from 'preact';
import type { DeviceSnapshot } from '../../../../../core/operations/devices.ts';
import { inputTone } from '../../alert-tone.ts';
import { PAGE_ALERTS, useActiveAlerts } from '../../alerts.tsx';
import { AttentionList, alertItem } from '../../components/attention.tsx';
import { Card, ErrorMessage } from '../../components/index.ts';
import { useOverview } from '../../live.ts';

/** A device's firing alerts, failed inputs and lost readings; nothing if it has none. */
export function DeviceProblems({
  site,
  name,
  entry,
}: {
  site: string;
  name: string;
  entry: DeviceSnapshot | undefined;
}) {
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
