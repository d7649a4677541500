import { Card, Empty, Page } from '../../components/index.ts';
import { useDevices } from '../../live.ts';
import { atSite } from '../../site.ts';
import { HistoryCard } from './history.tsx';
import { Summary } from './row-parts.tsx';
import { DeviceTabs, tabOf } from './tabs.tsx';

/** A device of a connected site. The hub has its readings, and none of its controls. */
export function SiteDevicePage({ site, name, tab }: { site: string; name: string; tab: string | undefined }) {
  const { device: row, isLoading } = useDevices({ device: name, limit: 1 });
  if (row === undefined)
    return (
      <Page title={name}>
        <Card>
          <Empty title={isLoading ? 'Loading…' : `${site} has no device named ${name}.`}>
            <a href={atSite('/devices', site)}>All devices</a>
          </Empty>
        </Card>
      </Page>
    );
  const isDiagnostics = tabOf(tab) === 'Diagnostics';
  const units = { ...row.units, ...row.markedUnits };
  return (
    <Page title={row.name} hint={<Summary row={row} />}>
      <DeviceTabs name={name} current={isDiagnostics ? 'Diagnostics' : 'Readings'} without="Settings" />
      <HistoryCard {...row} {...{ name, row, units, isDiagnostics }} kinds={{}} />
    </Page>
  );
}
