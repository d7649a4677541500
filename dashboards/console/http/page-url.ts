import { PAGE_ROUTES } from './assets.ts';

const PAGE_PATH = new RegExp(`^(${PAGE_ROUTES.join('|').replaceAll('*', '.*')})$`);
const BASE = 'http://console';

/** The redirect target after login: this URL without its token, or `/`. Never another site. */
export function pageUrlOf(url: unknown): string {
  const parsed = typeof url === 'string' ? URL.parse(url, BASE) : null;
  if (parsed?.origin !== BASE || !PAGE_PATH.test(parsed.pathname)) return '/';
  if (parsed.searchParams.has('token')) parsed.searchParams.delete('token');
  return parsed.pathname + parsed.search;
}
