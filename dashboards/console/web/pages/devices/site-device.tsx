import { Ago, Card, Empty, Page } from '../../components/index.ts';
import { useDevices } from '../../live.ts';
import { atSite } from '../../site.ts';
import { HistoryCard } from './history.tsx';
import { StateBadge } from './row-parts.tsx';

/** A device of a connected site. The hub has its readings, and none of its controls. */
export function SiteDevicePage({ site, name }: { site: string; name: string }) {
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
  const hint = (
    <>
      <StateBadge row={row} /> {row.area && `${row.area} · `}Last reading: <Ago atMs={row.lastSeenMs} />
    </>
  );
  return (
    <Page title={row.name} hint={hint}>
      <HistoryCard {...row} name={name} row={row} kinds={{}} units={{ ...row.units, ...row.markedUnits }} />
    </Page>
  );
}
