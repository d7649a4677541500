import type { Devices } from '../site-view.ts';

export interface DescribedSite {
  /** Changes when the devices may have. */
  revision: string;
  timeZone: string;
  devices: () => Devices;
  quota: { seriesMax: number; valuesPerDayMax: number };
}

/** Keeps something that the hub stores about one site up to date. `update` is called often, so it must be cheap unless work is due. */
export interface SiteTask {
  update(site: DescribedSite, signal: AbortSignal): Promise<void>;
}
