const BASE = 'http://console';

/** Whether a path serves index.html. The list of pages is in web/app.tsx, which also reports an unknown one. */
export const isPagePath = (path: string): boolean =>
  /^\/(?!(api|login|logout)(\/|$))([a-z][a-z\d-]*(\/.*)?)?$/.test(path);

/**
 * Whether to respond with index.html. The paths listed here serve any client, such as a health check. Other paths need a
 * client that accepts HTML, because `lattice login` recognizes a console by its 404 response to an unknown path.
 */
export const servesPage = (path: string, accept = ''): boolean =>
  /^\/((boards|devices|cluster)(\/.*)?|explore|topics|alerts|automations|settings)?$/.test(path) ||
  (isPagePath(path) && accept.includes('text/html'));

/** The redirect target after login: this URL without its token, or `/`. Never another site. */
export function pageUrlOf(url: unknown): string {
  const parsed = typeof url === 'string' ? URL.parse(url, BASE) : null;
  if (parsed?.origin !== BASE || !isPagePath(parsed.pathname)) return '/';
  if (parsed.searchParams.has('token')) parsed.searchParams.delete('token');
  return parsed.pathname + parsed.search;
}
