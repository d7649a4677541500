import { ChevronDown, ChevronRight } from 'lucide';
import { useContext, useLayoutEffect, useRef } from 'preact/hooks';
import { locationKey } from '../../../../../core/protocol/locations.ts';
import { mainCountersOf } from '../../../model/metric-order.ts';
import { type DeviceRow, HOME_TILES, type TileData } from '../../../model/types.ts';
import { useActiveAlerts } from '../../alerts.tsx';
import { api, queryString } from '../../api.ts';
import { Card, Empty, Icon, Page, Pager } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useDebounced, useResource, useWidth } from '../../hooks.ts';
import { useDevices, useOverview } from '../../live.ts';
import { navigate, useUrl } from '../../router.ts';
import { useSite } from '../../site.ts';
import { AlarmButton } from '../alerts/device-alarms.tsx';
import { SiteDetailContext } from '../chosen-site/chooser.tsx';
import { SiteAttention } from '../chosen-site/health.tsx';
import { OtherSites } from '../devices/other-sites.tsx';
import { useDeviceSearch } from '../devices/search.tsx';
import { PinButton } from '../explore/pin-button.tsx';
import { Attention, FirstDevice, OVERVIEW_URL } from '../overview/index.tsx';
import { SetupChecklist } from './checklist.tsx';
import { Locations, NO_LOCATION } from './locations.tsx';
import { DeviceTile } from './tile.tsx';
import { UnknownUnits } from './unknown-units.tsx';

const ALERTS_MAX = 1_000;
const TILE_WIDTH_MIN = 250;
const DAYS_REFRESH_MS = 60_000;
const NAMES = new Intl.Collator('en', { numeric: true });

export function HomePage() {
  const { hash, searchParams } = useUrl();
  // These anchors belong to the overview, which used to be at this address.
  useLayoutEffect(() => {
    if (hash === '#account' || hash === '#map') navigate(OVERVIEW_URL + hash, { replace: true });
  }, [hash]);
  const [connected, ownOverview] = [useContext(SiteDetailContext), useOverview()];
  const overview = connected ? undefined : ownOverview;
  const { query, offset, change, turnTo, input } = useDeviceSearch();
  const { tests: testCount = 0, total = 0 } = overview?.devices ?? {};
  const place = searchParams.get('location') ?? undefined;
  const isWhole = query === '' && place === undefined;
  const isFleet = isWhole && overview?.devices.isFleet;
  const isFoldable = isWhole && (testCount === 0 || testCount < total);
  const isUnfolded = searchParams.has('tests');
  const tests = isFoldable ? (isUnfolded ? 'last' : 'omit') : undefined;
  const order =
    place === undefined ? ({ sort: 'location' } as const) : ({ sort: 'worst', location: place || ' ' } as const);
  const fleet = isWhole ? 'omit' : undefined;
  const { matched, isLoading, ...page } = useDevices({ query, offset, tests, fleet, ...order, limit: HOME_TILES });
  const rows = page.rows.filter(({ isHub }) => !isHub);
  const { active } = useActiveAlerts({ devices: connected ? [] : rows.map(({ id }) => id), limit: ALERTS_MAX });
  const alerts = (connected?.alerts ?? active.filter(({ state }) => state === 'firing')).filter(
    ({ isSite }) => !isSite,
  );
  // Day summaries and meter consumption are separate requests, so that the summaries need not wait for the slower consumption query.
  const meters = rows.filter((row) => mainCountersOf(row).length > 0);
  const [days, amounts] = [useFigures(rows, false), useFigures(meters, true)];
  const [grid, width] = useWidth();
  const columns = Math.max(2, Math.floor(width / TILE_WIDTH_MIN));
  const isKnown = !isLoading && !overview?.devices.isLoading && Boolean(connected ?? overview?.listeningTo);
  const isEmpty = isKnown && isWhole && !isFleet && rows.length === 0 && matched === page.rows.length;
  const isTest = (row: DeviceRow) => isFoldable && row.isSimulated && !row.location;
  const { own = [], folded = [] } = Object.groupBy(rows, (row) => (isTest(row) ? 'folded' : 'own'));
  const places = [...Map.groupBy(own, ({ area }) => locationKey(area ?? ''))];
  const hasFold = isFoldable && testCount > 0 && offset + HOME_TILES >= total - testCount;
  const tilesOf = (some: DeviceRow[]) =>
    (place === undefined ? some.toSorted((a, b) => NAMES.compare(a.name, b.name)) : some).map((row) => (
      <DeviceTile
        key={row.id}
        row={row}
        day={days.get(row.id)?.day}
        amounts={amounts.get(row.id)?.amounts}
        alerts={alerts}
        site={overview?.site}
        actions={
          <>
            <AlarmButton device={row.id} />
            <PinButton item={{ kind: 'tile', device: row.id }} />
          </>
        }
      />
    ));
  const toggleFold = (): void =>
    change(isUnfolded ? { tests: undefined } : { tests: 'shown', offset: offset || undefined });
  return (
    <Page
      title={place === undefined ? (connected?.site.name ?? 'Home') : place || NO_LOCATION}
      hint={place !== undefined && <a href="/">All locations</a>}
      actions={input}
    >
      {overview && place === undefined && <Attention overview={overview} />}
      {connected && <SiteAttention {...connected} />}
      {overview && <SetupChecklist site={overview.site} />}
      {overview && place === undefined && <UnknownUnits site={overview.site} />}
      {isEmpty && <OtherSites />}
      {isEmpty && <FirstDevice />}
      {isFleet && <Locations offset={offset} onTurn={turnTo} />}
      {!isEmpty && !isFleet && rows.length === 0 && (
        <Card>
          <Empty title={isKnown ? 'No device matches.' : 'Loading…'} />
        </Card>
      )}
      <div class="places" ref={grid} style={{ gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))` }}>
        {places.map(([key, here]) => (
          <section key={key} style={{ gridColumn: `span ${Math.min(here.length, columns)}` }}>
            <h2
              class={place === undefined ? undefined : 'visually-hidden'}
              title={here[0]?.area ?? 'Set locations under Devices, Edit several.'}
            >
              {here.map(({ area }) => area).sort()[0] ?? 'No location'}
            </h2>
            {tilesOf(here)}
          </section>
        ))}
        {hasFold && (
          <section class="fold">
            <h2>
              <button type="button" class="fold-toggle" aria-expanded={isUnfolded} onClick={toggleFold}>
                <Icon of={isUnfolded ? ChevronDown : ChevronRight} /> Test devices ({count(testCount)})
              </button>
            </h2>
            {tilesOf(folded)}
          </section>
        )}
      </div>
      {!isFleet && <Pager offset={offset} limit={HOME_TILES} total={matched} onChange={turnTo} />}
    </Page>
  );
}

/** Loads the tiles' day summaries, or with `amounts` their consumption, in one request. Reloads when a device gets a new metric. */
function useFigures(shown: DeviceRow[], amounts: boolean): Map<string, TileData> {
  const current = JSON.stringify(shown.map(({ id, spark, values }) => [id, spark?.metric, Object.keys(values).length]));
  const settled = useDebounced(current);
  // The first load does not wait for the debounce.
  const key = settled === '[]' ? current : settled;
  const path = `/api/tiles${queryString({ site: useSite(), ids: shown.map(({ id }) => id).join(','), amounts: String(amounts) })}`;
  const load = (signal: AbortSignal): Promise<TileData[]> => api(path, { signal });
  const { data } = useResource(shown.length === 0 ? undefined : key, load, DAYS_REFRESH_MS);
  // Keeps the previous figures while the next load, so that the tiles do not jump.
  const last = useRef(data);
  last.current = data ?? last.current;
  return new Map(last.current?.map((tile) => [tile.row.id, tile]));
}
