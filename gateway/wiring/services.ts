import type { Item } from '../../core/hub/state.ts';
import type { SiteContacts } from '../../core/operations/sites.ts';
import type { SiteView } from '../history/index.ts';
import type { Finding } from './feature.ts';

/** The sites that send their data to this one. */
export interface ConnectedSites {
  /** Whether a connected site has this name. If so, local devices may not publish readings under that site name. */
  has: (name: string) => boolean;
  /** Information about the connected sites. Undefined unless this site is a hub and has loaded the list of them. */
  readonly directory: SiteFacts | undefined;
  /** The view through which a connected site's history is queried; undefined for an unknown site. Throws SETTINGS_NOT_LOADED. */
  view(name: string): SiteView | undefined;
}

interface SiteFacts {
  contacts(): SiteContacts;
  devices(site: string): ReadonlyMap<string, Item<'device'>>;
  timeZone(site: string): string | undefined;
}

/** The switches that automations control. */
export interface Switches {
  /** Whether the separate MQTT connection on which automations send switch commands is up. */
  isConnected(): boolean;
  problems(): Finding[];
  /** The shards whose readings must be fetched from the brokers without the usual batching delay. */
  urgentShards(): number[];
  /**
   * Pauses the automations and commands each switch to its configured safe state. Call it when devices are about to lose their connection
   * to every node.
   */
  suspend(): unknown;
  resume(): void;
}
