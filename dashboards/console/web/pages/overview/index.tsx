import { useEffect } from 'preact/hooks';
import { deadNodes } from '../../../model/overview.ts';
import type { Overview } from '../../../model/types.ts';
import { byTone } from '../../alert-tone.ts';
import { firingOf, sumOf, useAlerts } from '../../alerts.tsx';
import { type AttentionItem, AttentionList, alertItem } from '../../components/attention.tsx';
import { Badge, Card, Empty, type Tone } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useIsDisconnected } from '../../live.ts';
import { useUrl } from '../../router.ts';
import { useIsOperator, useIsScoped } from '../../session.ts';
import { useSite } from '../../site.ts';
import { ProblemText } from '../automations/facts.ts';
import { useBackupNotice } from '../backups/notice.ts';
import { useHasSites } from '../chosen-site/chooser.tsx';
import { ADD_DEVICE_URL } from '../devices/urls.ts';
import { Accounting } from './accounting.tsx';
import { Faults } from './faults.tsx';
import { MeshMap } from './map.tsx';
import { MECHANISMS } from './mechanism-text.ts';
import { Tiles } from './tiles.tsx';

export const OVERVIEW_URL = '/cluster/overview';
const ALERTS_SHOWN = 8;
/** Leaves room on the screen for the worst locations. */
const FLEET_ALERTS_SHOWN = 3;

export function MeshOverview({ overview }: { overview: Overview }) {
  const url = useUrl();
  // The browser looks for an anchor before the cards exist. The header names its card in the query, to avoid a reload.
  useEffect(() => void document.getElementById((url.hash || url.search).slice(1))?.scrollIntoView(), [url]);
  return (
    <>
      <MeshMap overview={overview} />
      <div class="mesh-panels">
        <Faults />
        <Mechanisms overview={overview} />
      </div>
      <Attention overview={overview} />
      <Tiles overview={overview} />
      {overview.gateways.length > 0 && <Accounting overview={overview} />}
    </>
  );
}

export function FirstDevice() {
  const [isScoped, isOperator] = [useIsScoped(), useIsOperator()];
  const [site, hasSites] = [useSite(), useHasSites()];
  if (site || hasSites)
    return (
      <Card>
        <Empty title={site ? `${site} has reported no devices yet` : 'Your devices are at the connected sites'}>
          <a class="primary" href="/sites">
            See all sites
          </a>
        </Empty>
      </Card>
    );
  return (
    <Card>
      <Empty title="No devices yet">
        {isOperator ? (
          <>
            <p>Add a device to get its connection settings, then watch its first reading arrive.</p>
            <a class="primary" href={ADD_DEVICE_URL}>
              Add your first device
            </a>
            <a href="/cluster/backups?restore">Restore a backup</a>
          </>
        ) : (
          <p>{isScoped ? 'An operator chooses which devices you see.' : 'An operator can add the first one.'}</p>
        )}
      </Empty>
    </Card>
  );
}

export function Attention({ overview }: { overview: Overview }) {
  const alerts = useAlerts();
  // A dead machine has its own entry, which stands for its `node down` alerts too.
  const deadParts = deadNodes(overview).flatMap(({ parts }) => parts);
  const nodeRules = alerts.data?.rules.flatMap(({ name, when }) => (when === 'node down' ? name : []));
  const listed = alerts.data?.active.filter(({ state }) => state === 'firing') ?? [];
  const firing = listed
    .filter(({ rule, device }) => !(nodeRules?.includes(rule) && deadParts.includes(device)))
    .map((alert) => ({ ...alertItem(alert), href: `/alerts/${alert.rule}` }))
    .sort(byTone);
  const [isScoped, isOperator] = [useIsScoped(), useIsOperator()];
  const backup = useBackupNotice();
  const items: AttentionItem[] = firing.slice(0, overview.devices.isFleet ? FLEET_ALERTS_SHOWN : ALERTS_SHOWN);
  const add = (tone: Tone, href: string, text: string, badge?: string) =>
    items.push({ key: text, tone, href, text, badge });
  const more = sumOf(firingOf(alerts.data)) - listed.length + firing.length - items.length;
  if (more > 0) add(firing[items.length]?.tone ?? 'warn', '/alerts', `${count(more)} more alerts`, 'Firing');
  if (isOperator && overview.store.problems?.[0])
    add('bad', '/cluster/backups?readings', 'A damaged file has lost readings. Look for them in your backups.');
  // A warning about the mesh concerns every sensor, so it precedes the sensors' own warnings.
  const first: AttentionItem[] = [];
  for (const { tone, text, subject, node, remedy, faults } of overview.problems) {
    const href = isScoped && subject === 'cluster' ? undefined : node ? '/cluster/nodes' : LINKS[subject];
    const list = tone === 'warn' && subject === 'cluster' ? first : items;
    list.push({
      key: text,
      tone,
      href,
      hint: remedy,
      text: href && !node ? <ProblemText text={text} faults={faults} /> : text,
    });
  }
  items.unshift(...first);
  if (backup) add('warn', '/cluster/backups', backup, 'Backup');
  if (alerts.error) add('warn', '/alerts', `The state of the alerts is unknown: ${alerts.error.message}`);
  if (items.length === 0) return null;
  return (
    <Card title="Needs attention" id="attention">
      <AttentionList items={items} />
    </Card>
  );
}

const LINKS: Record<Overview['problems'][number]['subject'], string> = {
  cluster: '/cluster',
  delivery: '/cluster/dead-letters',
  devices: '/devices',
  sites: '/sites',
  offline: '/devices?show=offline',
  silent: '/devices?show=silent',
};

function Mechanisms({ overview }: { overview: Overview }) {
  const isStale = useIsDisconnected();
  const cards = Object.entries(MECHANISMS).map(([id, describe]) => {
    const { title, summary, rows } = describe(overview);
    return (
      <Card key={id} id={id} title={title} hint={isStale ? 'Unknown: no connection to the console' : summary}>
        {(isStale ? [] : rows).map(([name, text, tone, detail]) => (
          <p key={name}>
            {name} <Badge tone={tone ?? 'idle'}>{text}</Badge> {detail && <span class="hint">{detail}</span>}
          </p>
        ))}
      </Card>
    );
  });
  return <div class="mechanisms">{cards}</div>;
}
