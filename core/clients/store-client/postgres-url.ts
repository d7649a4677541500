const SSL_MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full'] as const;
const PARAMETERS = ['host', 'port', 'user', 'password', 'sslmode', 'sslrootcert', 'sslcert', 'sslkey'] as const;

export type PostgresUrl = Partial<Record<(typeof PARAMETERS)[number] | 'database', string>>;

/**
 * Reads a libpq connection URI, or returns what is wrong with it. The message never quotes the URL, any part of which may be a piece of a
 * badly escaped password. `pg` has a parser too, but it gives `sslmode` other meanings than libpq does.
 */
export function parsePostgresUrl(text: string): PostgresUrl | string {
  const url = URL.parse(text);
  const escaping = 'must percent-encode any of / ? # % @ in its password, as in %2F';
  if (url === null || text.includes('#') || /@/.test(url.pathname + url.search)) return escaping;
  const parts: PostgresUrl = {};
  const { hostname, port, username: user, password, pathname, search } = url;
  const given = Object.entries({ host: hostname.replace(/^\[|\]$/g, ''), port, user, password });
  for (const parameter of search.slice(1).split('&').filter(Boolean)) {
    const [, name = '', value = ''] = /^(\w+)=(.*)$/.exec(parameter) ?? [];
    if (!PARAMETERS.some((known) => known === name)) return `takes only the parameters ${PARAMETERS.join(', ')}`;
    given.push([name, value]);
  }
  try {
    for (const [name, value] of [...given, ['database', pathname.slice(1)]])
      if (value) parts[name as keyof PostgresUrl] = decodeURIComponent(value);
  } catch {
    return escaping;
  }
  if (!SSL_MODES.some((mode) => mode === (parts.sslmode ?? 'prefer')))
    return `needs an sslmode of ${SSL_MODES.join(', ')}`;
  return parts.host === undefined ? 'needs a host, as in postgres://user:password@host:5432/database' : parts;
}
