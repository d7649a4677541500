import { readdirSync, readFileSync } from 'node:fs';
import { LatticeError } from '../../core/base/errors/index.ts';
import { certificatesIn } from '../../core/base/files/index.ts';
import { outputOf } from '../../core/clients/store-client/index.ts';
import { hostOf, isLoopback, withHost } from '../../core/net/index.ts';
import type { SiteDescription } from '../../core/site/local-mesh/index.ts';
import { DATA_SOURCES, type DashboardSet, FOLDERS, type Language } from './data-source.ts';

type Site = Pick<SiteDescription, 'store' | 'stores' | 'deviceHosts' | 'floatingAddress' | 'ca'>;

/** Throws USAGE for a store that the dashboards cannot query. */
export function languageOf({ store }: Site): Language {
  const { language } = outputOf(store);
  if (language !== undefined) return language;
  throw new LatticeError('USAGE', 'The dashboards need the embedded store, InfluxDB or VictoriaMetrics.');
}

export const setOf = (site: Site): DashboardSet => (outputOf(site.store).isEmbedded ? 'embedded' : languageOf(site));

/** Reads the pre-generated dashboard JSON, since the Grafana SDK that builds it is not installed with Lattice. */
export function dashboardsOf(set: DashboardSet): { uid: string; title: string }[] {
  const folder = new URL(`./${FOLDERS[set]}/`, import.meta.url);
  const names = readdirSync(folder).filter((name) => name.endsWith('.json'));
  return names.sort().map((name) => JSON.parse(readFileSync(new URL(name, folder), 'utf8')));
}

/** The store's query URLs. Non-loopback addresses come first, since they also work from containers and other machines. */
export function storeUrlsOf({ store, stores = [], deviceHosts = [], floatingAddress }: Site): string[] {
  const own = (store.queryUrl ?? store.url).replace(/\/+$/, '');
  if (!outputOf(store).isEmbedded) return [own];
  const hosts = isLoopback(hostOf(own)) ? deviceHosts.filter((host) => !isLoopback(host)) : [];
  if (floatingAddress !== undefined) hosts.unshift(floatingAddress);
  return [...hosts.map((host) => withHost(own, host)), own, ...stores.map(({ url }) => url)].map((url) =>
    url.replace(/\/+$/, ''),
  );
}

/** For an external store, skips the first certificate: it is the site's own CA, which signs only the embedded store. */
export function storeCaOf({ ca = '', store }: Site): string | undefined {
  const certificates = certificatesIn(ca).slice(outputOf(store).isEmbedded ? 0 : 1);
  return certificates.join('') || undefined;
}

/**
 * A dashboard for Grafana's import dialog. A data source that was added by hand has a random uid, so the dialog must ask for it:
 * it does so for each of `__inputs`, and puts the chosen uid in the placeholder, here the value of the data source variable.
 */
export function importable(dashboard: object, language: Language): object {
  const { type, uid, name } = DATA_SOURCES[language];
  const input = { name: 'DS_LATTICE', label: name, type: 'datasource', pluginId: type, pluginName: type };
  return { __inputs: [input], ...JSON.parse(JSON.stringify(dashboard).replaceAll(`"${uid}"`, `"\${${input.name}}"`)) };
}
