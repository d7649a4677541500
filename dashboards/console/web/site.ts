import { createContext } from 'preact';
import { useContext } from 'preact/hooks';

/** At a hub, the connected site that a page or a pin shows. Undefined means the console's own site. */
export const SiteContext = createContext<string | undefined>(undefined);
export const useSite = (): string | undefined => useContext(SiteContext);

/** A connected site reports about once a minute, so its pages poll instead of streaming. */
export const SITE_REFRESH_MS = 5_000;

/** Adds the site to a path that has no query. */
export const atSite = (path: string, site: string | undefined): string =>
  site === undefined ? path : `${path}?site=${encodeURIComponent(site)}`;
