import { DEVICE_VIEW, type ValueOrigin } from '../../../../../core/operations/device-view.ts';
import type { MetricView } from '../../../../../core/operations/metrics.ts';
import { Card, Table } from '../../components/index.ts';
import { metricLabel } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { settingText } from './metrics.tsx';

const REFRESH_MS = 10_000;

/** Says which of a device's settings are its own, and which come from a profile. It is absent for a device without profiles. */
export function OriginsCard({ name, views }: { name: string; views: MetricView[] | undefined }) {
  const { profiles, origins = [] } = useGateway(DEVICE_VIEW.details, { query: { name } }, REFRESH_MS).data ?? {};
  if (profiles === undefined) return null;
  const viewOf = (metric: string) => views?.find((view) => view.metric === metric);
  const subjectOf = ({ kind, name, option }: ValueOrigin): string => {
    if (kind === 'metric') return viewOf(name)?.settings.label ?? metricLabel(name);
    return {
      shadow: `Shadow setting ${option ? `${name}.${option}` : name}`,
      sensor: `Sensor ${name}`,
      program: 'Program',
    }[kind];
  };
  const textOf = ({ kind, name, option = '', value }: ValueOrigin): string => {
    if (kind === 'metric') return settingText(viewOf(name), option, value);
    if (kind === 'sensor') return value ? 'On' : 'Not on this Pi';
    return kind === 'program' ? String(value) : JSON.stringify(value);
  };
  const sourceOf = ({ profile, overrides }: ValueOrigin): string =>
    (profile ? `Profile ${profile}` : 'This device') + (overrides[0] ? `, instead of ${overrides.join(', ')}` : '');
  return (
    <Card title="Profiles" id="profiles">
      <p class="card-body">{`This device gets settings from ${profiles.join(', ')}. A setting of its own wins.`}</p>
      {origins.length > 0 && (
        <Table
          label="Where each setting comes from"
          rows={origins}
          rowKey={({ kind, name, option }) => `${kind} ${name} ${option}`}
          pageSize={25}
          columns={[
            { label: 'Setting', cell: subjectOf },
            { label: 'Value', class: 'wide', cell: textOf },
            { label: 'Comes from', cell: sourceOf },
          ]}
        />
      )}
    </Card>
  );
}
