import type { ComponentChildren } from 'preact';
import type { BoardView, PinView } from '../../../model/boards.ts';
import { DailyBars, MetricChart } from '../../chart/index.ts';
import { Empty } from '../../components/index.ts';
import { metricLabel } from '../../format.ts';
import { useResource } from '../../hooks.ts';
import { useIsDisconnected, useOverview } from '../../live.ts';
import { SiteContext } from '../../site.ts';
import { chosenUnits } from '../../units.ts';
import { describeItem } from '../explore/pin-button.tsx';
import { DeviceTile } from '../home/tile.tsx';

/** Boards poll, so that wall tablets take none of the console's event streams. */
export const REFRESH_MS = 3_000;
const DAYS_REFRESH_MS = 60_000;
const DAY = { spanMs: 86_400_000 };

interface BoardGridProps {
  view: BoardView;
  /** Loads the view with its tiles' days, which cost store queries. */
  loadDays: () => Promise<BoardView | undefined>;
  controls?: ((pin: PinView, position: number) => ComponentChildren) | undefined;
  isReadOnly?: boolean;
}

export function BoardGrid({ view, loadDays, controls, isReadOnly = false }: BoardGridProps) {
  chosenUnits.board = { path: location.pathname, units: view.units };
  const site = useOverview()?.site;
  const isDisconnected = useIsDisconnected();
  const tiled = view.pins.flatMap(({ item, tile }) => (tile ? describeItem(item) : [])).sort();
  const days = useResource(`${tiled} ${isDisconnected}`, loadDays, DAYS_REFRESH_MS).data?.pins;
  const hasSites = view.pins.some(({ item }) => item.site);
  const content = ({ item, isRemoved, tile, series, alerts = view.alerts, fault }: PinView) => {
    const named = (name: string): string => (hasSites ? `${item.site ?? view.site} · ${name}` : name);
    if (tile !== undefined) {
      const figures = days?.find((pin) => pin.item.site === item.site && pin.tile?.row.id === item.device)?.tile;
      return (
        <DeviceTile
          {...figures}
          row={{ ...tile.row, name: named(tile.row.name) }}
          overrides={tile.overrides}
          alerts={alerts}
          site={site}
          isReadOnly={isReadOnly}
        />
      );
    }
    if (series === undefined || item.kind === 'tile')
      return (
        <div class="card" data-stale>
          <Empty title={describeItem(item)}>
            {isRemoved ? 'This device was removed.' : (fault ?? 'Waiting for its first reading.')}
          </Empty>
        </div>
      );
    const { device, metric } = item;
    const { kind = 'gauge', markedUnit: unit = series.unit, state } = series;
    const label = `${named(series.name)}: ${series.label ?? metricLabel(metric)}`;
    const isStale = isDisconnected || state !== 'online';
    const value = isStale ? undefined : series.value;
    return (
      <div class="card" data-stale={isStale}>
        {item.kind === 'bars' ? (
          <DailyBars device={device} metric={metric} unit={unit} label={label} />
        ) : (
          <MetricChart
            device={device}
            metric={metric}
            kind={kind}
            states={series.states}
            range={DAY}
            unit={unit}
            label={label}
            value={value}
          />
        )}
      </div>
    );
  };
  return (
    <ol key={view.units} class="board">
      {view.pins.map((pin, position) => (
        <li key={JSON.stringify(pin.item)} data-kind={pin.item.kind}>
          <SiteContext.Provider value={pin.item.site}>{content(pin)}</SiteContext.Provider>
          {controls?.(pin, position)}
        </li>
      ))}
    </ol>
  );
}
