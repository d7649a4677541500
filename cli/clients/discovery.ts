import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { io } from '../../core/base/command/io.ts';
import { shellQuote } from '../../core/base/command/shell-quote.ts';
import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import { writeFileAtomic } from '../../core/base/files/index.ts';
import { readResponse, siteRequest, tryGateways } from '../../core/clients/gateway-client/index.ts';
import { remoteTlsUrl } from '../../core/net/index.ts';
import { SITE } from '../../core/operations/site.ts';
import { loginUrl } from '../../core/site/local-mesh/contexts.ts';
import {
  hasCertificates,
  loadEndpoints,
  remoteEndpoints,
  type SiteDescription,
  siteDescriptionSchema,
} from '../../core/site/local-mesh/index.ts';

const TIMEOUT_MS = 5_000;
/** How long the first gateway (the last to respond) has to answer before the others are asked too. */
const HEDGE_MS = 300;

export interface Credentials {
  username: string;
  password: string;
}

export interface Discovered {
  url: string;
  description: SiteDescription;
}

/** GET as JSON; undefined for 404. Throws UNREACHABLE, AUTH_FAILED and the server's errors. */
export async function getFrom(url: string, path: string, account: Credentials): Promise<unknown> {
  const { body } = await tryGateways([{ http: url }], true, async () => {
    const response = await siteRequest(url, path, { account, timeoutMs: TIMEOUT_MS });
    if (response.status !== 401) return { body: response.status === 404 ? undefined : await readResponse(response) };
    throw new LatticeError('AUTH_FAILED', `${url} rejected the password of ${account.username}.`);
  });
  return body;
}

/** Fetches the site's description from the first gateway that has a leader, or else from any. Throws as getFrom does. */
export async function discover(urls: readonly string[], account: Credentials): Promise<Discovered> {
  const found = new AbortController();
  let leaderless: Discovered | undefined;
  const ask = async (url: string, index: number): Promise<Discovered> => {
    if (index > 0) await sleep(HEDGE_MS, undefined, { signal: found.signal });
    const description = siteDescriptionSchema.safeParse(await getFrom(url, SITE.describe.path, account)).data;
    if (description === undefined)
      throw new LatticeError('USAGE', `${url} is not a gateway (port 8181) or console (8080) that supports logins.`);
    if (description.hasLeader) return { url, description };
    leaderless ??= { url, description };
    throw new LatticeError('COORDINATION_UNAVAILABLE', `${url} has no leader.`);
  };
  try {
    return await Promise.any([...new Set(urls)].map(ask));
  } catch (error) {
    if (leaderless !== undefined) return leaderless;
    const { errors } = error as AggregateError;
    throw errors.find((each) => codeOf(each) !== 'UNREACHABLE') ?? errors[0];
  } finally {
    found.abort();
  }
}

export async function saveSite(
  dataDir: string,
  { url, description }: Discovered,
  { username, password }: Credentials,
): Promise<void> {
  const files = {
    'mesh.json': remoteEndpoints(description, url, { username, password, dataDir }),
    'settings.yaml': description.settings,
  };
  for (const [name, content] of Object.entries(files)) {
    const [path, text] = [join(dataDir, name), `${JSON.stringify(content, null, 2)}\n`];
    if (text !== (await readFile(path, 'utf8').catch(() => ''))) await writeFileAtomic(path, text);
  }
}

/** Updates a context's addresses. If no gateway responds, the saved ones stay: a command may need only a broker or a store. */
export async function refreshContext(dataDir: string): Promise<void> {
  const saved = loadEndpoints(dataDir);
  const { username } = saved;
  const first = hasCertificates(saved) ? remoteTlsUrl(loginUrl(dataDir)) : loginUrl(dataDir);
  try {
    await saveSite(dataDir, await discover([...saved.gateways.map(({ http }) => http), first], saved), saved);
  } catch (error) {
    if (!(error instanceof LatticeError)) throw error;
    if (error.code === 'AUTH_FAILED')
      io().stderr.write(
        `The saved password was rejected. Run: lattice login ${shellQuote(saved.gateways[0]?.http ?? 'URL')} --name ${shellQuote(basename(dataDir))} --username ${shellQuote(username)}\n`,
      );
  }
}
