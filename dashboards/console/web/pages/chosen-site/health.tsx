import type { SiteDetail, SiteSummary } from '../../../../../core/operations/sites.ts';
import { toneOf } from '../../alert-tone.ts';
import { Ago, Badge, Card, type Tone } from '../../components/index.ts';

export const HEALTHS: Record<SiteSummary['health'], [Tone, string]> = {
  silent: ['bad', 'Silent'],
  alert: ['bad', 'Alert'],
  warning: ['warn', 'Warning'],
  unknown: ['idle', 'Unknown'],
  ok: ['ok', 'OK'],
  invited: ['idle', 'Invited'],
  revoked: ['idle', 'Revoked'],
};

export function HealthBadge({ health }: Pick<SiteSummary, 'health'>) {
  return <Badge tone={HEALTHS[health][0]}>{HEALTHS[health][1]}</Badge>;
}

/** A connected site's own alerts and problems. Only that site can acknowledge them. */
export function SiteAttention({ site, alerts, problems }: SiteDetail) {
  if (alerts.length + problems.length === 0) return null;
  return (
    <Card title={site.isStale ? 'At the last contact' : 'Needs attention'}>
      <ul class="attention">
        {alerts.map((alert) => (
          <li key={`${alert.rule} ${alert.device} ${alert.text}`}>
            <Badge tone={toneOf([alert])}>
              {alert.isSilenced ? 'Silenced' : alert.ack ? 'Acknowledged' : 'Firing'}
            </Badge>
            {alert.text}
            <span class="hint">
              {alert.ruleLabel ?? alert.rule} · <Ago atMs={alert.firedAtMs ?? alert.sinceMs} />
            </span>
          </li>
        ))}
        {problems.map((text) => (
          <li key={text}>
            <Badge tone="warn">Warning</Badge> {text}
          </li>
        ))}
      </ul>
    </Card>
  );
}
