import type { ActiveAlert } from '../../../core/protocol/alerts/alert-rules.ts';
import type { Board } from '../../../core/protocol/boards.ts';
import type { MetricKind } from './metric-order.ts';
import type { DeviceRow, TileData } from './types.ts';

/** The page of a board's link. The secret is the URL's fragment, which browsers send to no server and in no Referer. */
export const WALL_PATH = '/wall';
export const LINK_HEADER = 'x-board-link';

/** All that a chart's pin discloses of its device. */
export interface SeriesData extends Pick<DeviceRow, 'name' | 'state'> {
  kind: MetricKind | undefined;
  unit: string | undefined;
  markedUnit?: string | undefined;
  states?: string | undefined;
  label: string | undefined;
  value: DeviceRow['values'][string] | undefined;
}

/** A pin has neither `tile` nor `series` if its device was removed or is unknown. */
export type PinView = Board['pins'][number] & {
  tile?: TileData | undefined;
  series?: SeriesData;
  /** Set for a connected site's tile, which shows these alerts instead of the board's. */
  alerts?: BoardView['alerts'];
  /** Why the tile's connected site cannot be shown. */
  fault?: string;
};

export interface BoardView {
  name: string;
  /** The default site, for pins that do not name one. */
  site: string;
  units?: Board['units'];
  atMs: number;
  /** Changes with the page's script. */
  version: string;
  pins: PinView[];
  alerts: Pick<
    ActiveAlert,
    'rule' | 'ruleLabel' | 'device' | 'isSilenced' | 'severity' | 'isMissing' | 'isFlapping' | 'metric'
  >[];
}
