import { PAGE_ROUTES } from './assets.ts';

const PAGE_PATH = new RegExp(`^(${PAGE_ROUTES.join('|').replaceAll('*', '.*')})$`);
const BASE = 'http://console';

/** The page to show after a login: the one at this URL, without a login token, or else the first page. Never another site. */
export function pageUrlOf(url: unknown): string {
  const parsed = typeof url === 'string' ? URL.parse(url, BASE) : null;
  if (parsed?.origin !== BASE || !PAGE_PATH.test(parsed.pathname)) return '/';
  if (parsed.searchParams.has('token')) parsed.searchParams.delete('token');
  return parsed.pathname + parsed.search;
}
