import { HUB_KEYS } from '../../../core/operations/hub.ts';
import { type Feature, onDemand } from '../../wiring/index.ts';
import { connectedSites } from '../sites/feature.ts';
import { hub } from './feature.ts';

/** Stores what Grafana needs to show a hub's sites. It loads with the first invitation. */
export const hubGrafana: Feature = {
  name: 'hub-grafana',
  start: (site) =>
    onDemand(site, HUB_KEYS.enabled, async () => {
      const { GrafanaWriter } = await import('./grafana/writer.ts');
      const members = () => site.features.get(hub)?.current?.members.list() ?? [];
      return new GrafanaWriter(site, () => ({ directory: connectedSites(site), members: members() }));
    }),
};
