/** A path and query without the public URL's path, `base`, such as `/lattice`. Unchanged if it does not start with it. */
export function withoutBase(base: string, url: string): string {
  const rest = url.slice(base.length);
  if (!url.startsWith(base) || !/^([/?]|$)/.test(rest)) return url;
  return rest.startsWith('/') ? rest : `/${rest}`;
}
