import { useEffect } from 'preact/hooks';
import type { Overview } from '../../../model/types.ts';
import { missingText, toneOf } from '../../alert-tone.ts';
import { alertText, firingOf, useAlerts } from '../../alerts.tsx';
import { Ago, Badge, Card, Empty } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useIsOperator, useIsScoped } from '../../session.ts';
import { useSite } from '../../site.ts';
import { ProblemText } from '../automations/words.ts';
import { useBackupNotice } from '../backups/notice.ts';
import { useHasSites } from '../chosen-site/chooser.tsx';
import { ADD_DEVICE_URL } from '../devices/urls.ts';
import { Accounting } from './accounting.tsx';
import { Faults } from './faults.tsx';
import { MeshMap } from './map.tsx';
import { Mechanisms } from './mechanisms.tsx';
import { Tiles } from './tiles.tsx';

export const OVERVIEW_URL = '/cluster/overview';
const ALERTS_SHOWN = 8;

export function MeshOverview({ overview }: { overview: Overview }) {
  // The browser looks for an anchor before the cards exist.
  useEffect(() => void document.getElementById(location.hash.slice(1))?.scrollIntoView(), []);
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
  const firing = firingOf(alerts.data);
  const { problems } = overview;
  const [isScoped, isOperator] = [useIsScoped(), useIsOperator()];
  const backup = useBackupNotice();
  if (firing.length === 0 && problems.length === 0 && !backup && alerts.error === undefined) return null;
  return (
    <Card title="Needs attention" id="attention">
      <ul class="attention">
        {firing.slice(0, ALERTS_SHOWN).map(({ rule, device, metric, isMissing, sinceMs, firedAtMs, ...alert }) => (
          <li key={`${rule} ${device} ${metric} ${isMissing}`}>
            <Badge tone={toneOf([alert])}>
              {alert.isSilenced
                ? 'Silenced'
                : alert.ack
                  ? 'Acknowledged'
                  : isMissing
                    ? missingText(alert.isFlapping)
                    : 'Firing'}
            </Badge>
            <a href={`/alerts/${rule}`}>{alertText({ ...alert, device, metric })}</a>
            <span class="hint">
              {alert.ruleLabel ?? rule} · <Ago atMs={firedAtMs ?? sinceMs} />
            </span>
          </li>
        ))}
        {firing.length > ALERTS_SHOWN && (
          <li>
            <Badge tone="bad">Firing</Badge>
            <a href="/alerts">{count(firing.length - ALERTS_SHOWN)} more alerts</a>
          </li>
        )}
        {isOperator && overview.store.problems?.[0] && (
          <li>
            <Badge tone="bad">Critical</Badge>
            <a href="/cluster/backups?readings">A damaged file has lost readings. Look for them in your backups.</a>
          </li>
        )}
        {problems.map(({ tone, text, subject }) => (
          <li key={text}>
            <Badge tone={tone}>{tone === 'bad' ? 'Critical' : 'Warning'}</Badge>
            {isScoped && subject === 'cluster' ? (
              text
            ) : (
              <a href={LINKS[subject]}>
                <ProblemText text={text} />
              </a>
            )}
          </li>
        ))}
        {backup && (
          <li>
            <Badge tone="warn">Backup</Badge>
            <a href="/cluster/backups">{backup}</a>
          </li>
        )}
        {alerts.error && (
          <li>
            <Badge tone="warn">Warning</Badge>
            <a href="/alerts">The state of the alerts is unknown: {alerts.error.message}</a>
          </li>
        )}
      </ul>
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
