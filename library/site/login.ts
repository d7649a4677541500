import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { assertContext, contextDir, currentContext, LOCAL } from '../../core/site/local-mesh/contexts.ts';
import { hasCertificates, loadEndpoints } from '../../core/site/local-mesh/endpoints.ts';
import { API_LOGIN, checkKeys, invalid } from '../options.ts';
import type { ApiLogin } from '../types.ts';

/** Either a login, as `lattice user add --json` prints it, or where to find one. Without any, see `openSite`. */
export interface SiteLogin extends ApiLogin {
  /** A login that `lattice login` has saved. */
  context?: string | undefined;
  /** The data folder of a site on this machine, whose operator's login is used. */
  dataDir?: string | undefined;
  /** Aborts the opening. */
  signal?: AbortSignal | undefined;
}

const OPTIONS = {
  ...API_LOGIN,
  context: z.string().min(1),
  dataDir: z.string().min(1),
  signal: z.instanceof(AbortSignal),
};

/** Throws CONFIG_INVALID or CONFIG_UNREADABLE. A partial login is never completed from elsewhere, which could mean more rights. */
export function findLogin(given: SiteLogin, env: NodeJS.ProcessEnv): ApiLogin {
  checkKeys(given, OPTIONS);
  const { context, dataDir, signal, ...login } = given;
  const isGiven = Object.keys(login).length > 0;
  if ([context, dataDir, isGiven || undefined].filter(Boolean).length > 1)
    throw invalid('Give only one of a login, context and dataDir.');
  if (isGiven) return login;
  if (context !== undefined || dataDir !== undefined) return saved(context ?? LOCAL, dataDir);
  if (env['LATTICE_LOGIN'] !== undefined) return printed(env['LATTICE_LOGIN']);
  const { LATTICE_URL: urls, LATTICE_USERNAME: username, LATTICE_PASSWORD: password, LATTICE_CA_FILE: caFile } = env;
  if ((urls ?? username ?? password) === undefined) return saved(env['LATTICE_CONTEXT'] || currentContext());
  if (!urls || !username || !password) throw invalid('Set all of LATTICE_URL, LATTICE_USERNAME and LATTICE_PASSWORD.');
  return findLogin({ apiUrls: urls.match(/[^\s,]+/g) ?? [], username, password, caFile: caFile || undefined }, {});
}

/** `source` is the JSON itself, or its file. Errors never quote it, since it may be a password. */
function printed(source: string): ApiLogin {
  let text = source;
  try {
    if (!source.includes('{')) text = readFileSync(source, 'utf8');
  } catch (cause) {
    throw new LatticeError('CONFIG_UNREADABLE', `LATTICE_LOGIN: ${messageOf(cause)}.`, { cause });
  }
  const login = tryParseJson(text.trim());
  if (typeof login !== 'object' || login === null)
    throw invalid('LATTICE_LOGIN must be the JSON that `lattice user add --all-urls --json` prints, or its file.');
  checkKeys(login, API_LOGIN);
  return login;
}

function saved(context: string, dataDir?: string): ApiLogin {
  assertContext(context);
  const folder = context === LOCAL ? resolve(dataDir ?? '.lattice') : contextDir(context);
  try {
    const site = loadEndpoints(folder, { trustsCa: false });
    const apiUrls = site.gateways.map(({ http }) => http);
    const needsCa = hasCertificates(site) || apiUrls.some((url) => url.startsWith('https:'));
    return { apiUrls, username: site.username, password: site.password, ca: needsCa ? site.ca : undefined };
  } catch (cause) {
    if (dataDir !== undefined || (cause as LatticeError).code !== 'UNREACHABLE') throw cause;
    // Node.js prints an uncaught error's message, but not its remedy.
    const advice =
      'Set LATTICE_LOGIN to a file from `lattice user add NAME --all-urls --json`, or run `lattice login URL`.';
    throw invalid(`No login was given. ${messageOf(cause)} ${advice}`);
  }
}
