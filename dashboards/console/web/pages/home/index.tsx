import { useLayoutEffect, useRef } from 'preact/hooks';
import type { DeviceDay, TileData } from '../../../model/types.ts';
import { firingOf, useAlerts } from '../../alerts.tsx';
import { api, queryString } from '../../api.ts';
import { Card, Empty, Page, Pager } from '../../components/index.ts';
import { useDebounced, useResource, useWidth } from '../../hooks.ts';
import { useDevices, useOverview } from '../../live.ts';
import { navigate, useUrl } from '../../router.ts';
import { useDeviceSearch } from '../devices/search.tsx';
import { PinButton } from '../explore/pin-button.tsx';
import { Attention, FirstDevice, OVERVIEW_URL } from '../overview/index.tsx';
import { DeviceTile } from './tile.tsx';

const PAGE_TILES = 60;
const TILE_WIDTH_MIN = 250;
const DAYS_REFRESH_MS = 60_000;
const NAMES = new Intl.Collator('en', { numeric: true });

export function HomePage() {
  const { hash } = useUrl();
  // These anchors belong to the overview, which used to be at this address.
  useLayoutEffect(() => {
    if (hash === '#account' || hash === '#map') navigate(OVERVIEW_URL + hash, { replace: true });
  }, [hash]);
  const overview = useOverview();
  const alerts = firingOf(useAlerts().data);
  const { query, offset, change, input } = useDeviceSearch();
  const { matched, isLoading, ...page } = useDevices({ query, offset, sort: 'location', limit: PAGE_TILES });
  const rows = page.rows.filter(({ isHub }) => !isHub);
  const days = useDays(rows.map(({ id, spark }) => [id, spark?.metric]));
  const [grid, width] = useWidth();
  const columns = Math.max(2, Math.floor(width / TILE_WIDTH_MIN));
  const isKnown = !isLoading && Boolean(overview?.listeningTo);
  const isEmpty = isKnown && query === '' && rows.length === 0 && matched === page.rows.length;
  const places = [...Map.groupBy(rows, ({ area }) => area)];
  return (
    <Page title="Home" actions={input}>
      {overview && <Attention overview={overview} />}
      {isEmpty && <FirstDevice />}
      {!isEmpty && rows.length === 0 && (
        <Card>
          <Empty title={isKnown ? 'No device matches.' : 'Loading…'} />
        </Card>
      )}
      <div class="places" ref={grid} style={{ gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))` }}>
        {places.map(([area, here]) => (
          <section key={area ?? ''} style={{ gridColumn: `span ${Math.min(here.length, columns)}` }}>
            <h2 title={area ?? "Set a location with Edit on the device's page."}>{area ?? 'No location'}</h2>
            {here
              .toSorted((a, b) => NAMES.compare(a.name, b.name))
              .map((row) => (
                <DeviceTile
                  key={row.id}
                  row={row}
                  day={days.get(row.id)}
                  alerts={alerts}
                  site={overview?.site}
                  actions={<PinButton item={{ kind: 'tile', device: row.id }} />}
                />
              ))}
          </section>
        ))}
      </div>
      <Pager
        offset={offset}
        limit={PAGE_TILES}
        total={matched}
        onChange={(to) => {
          change({ offset: to || undefined });
          scrollTo(0, 0);
        }}
      />
    </Page>
  );
}

/** Loads the days of the devices shown in one request, and again when one of them gets another main metric. */
function useDays(shown: [id: string, metric: string | undefined][]): Map<string, DeviceDay | undefined> {
  const current = JSON.stringify(shown);
  const settled = useDebounced(current);
  // The first load does not wait for the debounce.
  const key = settled === '[]' ? current : settled;
  const path = `/api/tiles${queryString({ ids: shown.map(([id]) => id).join(',') })}`;
  const load = (signal: AbortSignal): Promise<TileData[]> => api(path, { signal });
  const { data } = useResource(shown.length === 0 ? undefined : key, load, DAYS_REFRESH_MS);
  // Keeps the previous figures while the next load, so that the tiles do not jump.
  const last = useRef(data);
  last.current = data ?? last.current;
  return new Map(last.current?.map(({ row, day }) => [row.id, day]));
}
