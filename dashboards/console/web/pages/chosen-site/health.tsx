import type { SiteDetail, SiteSummary } from '../../../../../core/operations/sites.ts';
import { AttentionList, alertItem } from '../../components/attention.tsx';
import { Badge, Card, type Tone } from '../../components/index.ts';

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
  // A site reports its faults without a severity. They rank below critical alerts and above the others, as in its headline.
  const faults = problems.map((text) => ({ key: text, tone: 'warn', text }) as const);
  return (
    <Card title={site.isStale ? 'At the last contact' : 'Needs attention'}>
      <AttentionList items={[...faults, ...alerts.map(alertItem)]} />
    </Card>
  );
}
