import { deviceKey } from '../../core/protocol/index.ts';
import { exportRoutes } from '../api/index.ts';
import { readPrices } from '../settings/index.ts';
import type { Feature } from '../wiring/index.ts';

/** Downloads of stored readings and of consumption. */
export const dataExport: Feature = {
  name: 'export',
  start: ({ config: { site, store }, clock, decoding, devices, settings: siteSettings, state: { settings } }) => ({
    routes: (app) =>
      exportRoutes(app, {
        site,
        store,
        clock,
        get timeZone() {
          return decoding.timeZone;
        },
        device: devices.entry,
        prices: () => readPrices(siteSettings),
        setting: (name, metric) => settings.latest(deviceKey(site, name))?.settings.get(metric),
        calibrations: (name, metric) => settings.calibrations(deviceKey(site, name), metric),
      }),
  }),
};
