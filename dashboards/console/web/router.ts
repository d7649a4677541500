import { pagePath, withBase } from './base.ts';
import { Store, useStore } from './store.ts';

const pageUrl = (): URL => Object.assign(new URL(location.href), { pathname: pagePath() });
const current = new Store(pageUrl());

export function useUrl(): URL {
  return useStore(current);
}

export function navigate(to: string, { replace = false } = {}): void {
  const url = new URL(withBase(to), location.href);
  history[replace || url.href === location.href ? 'replaceState' : 'pushState'](null, '', url);
  current.set(pageUrl());
}

/** Changes query parameters of the current URL. Undefined or '' removes one, and a list repeats it. */
export function setParams(
  changes: Record<string, string | number | readonly string[] | undefined>,
  options: { replace?: boolean } = {},
): void {
  const url = new URL(location.href);
  for (const [name, value] of Object.entries(changes)) {
    url.searchParams.delete(name);
    for (const item of [value ?? ''].flat()) if (item !== '') url.searchParams.append(name, String(item));
  }
  navigate(url.href, options);
}

/** Follows the back button, and turns plain `<a href>` links to the console's pages into `navigate` calls. */
export function startRouter(isPage: (path: string) => boolean): void {
  addEventListener('popstate', () => current.set(pageUrl()));
  addEventListener('click', (event) => {
    const link = (event.target as Element).closest('a');
    const isModified = event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
    if (link === null || isModified || event.defaultPrevented || link.target || link.hasAttribute('download')) return;
    if (link.origin !== location.origin || link.hash !== '' || !isPage(pagePath(link))) return;
    event.preventDefault();
    navigate(link.href);
  });
}
