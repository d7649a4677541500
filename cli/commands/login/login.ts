import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { z } from 'zod';
import { loadOrCreateSigningKey } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { codeOf, EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory, readPem, writeFileAtomic } from '../../../core/base/files/index.ts';
import { hostOf, isLoopback, remoteTlsUrl, tlsUrl } from '../../../core/net/index.ts';
import { contextDir, isContext, LOCAL, setCurrentContext, URL_FILE } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { type Credentials, type Discovered, discover, getFrom, saveSite } from '../../clients/discovery.ts';
import { hasTls, trustServer } from './server-trust.ts';

interface LoginOptions {
  username?: string;
  password?: string;
  passwordStdin: boolean;
  name?: string;
  caFile?: string;
  unencrypted: boolean;
  json: boolean;
}

const GATEWAY_PORT = 8181;

/** Saves nothing unless the site accepts the password. Throws USAGE, UNREACHABLE, CERTIFICATE_INVALID, AUTH_FAILED. */
export async function login(address: string, options: LoginOptions): Promise<number> {
  const given = parseAddress(address);
  const name =
    options.name ??
    given.host
      .replace(/[^\w.]+/g, '-')
      .replace(/^\W/, '')
      .slice(0, 64);
  if (!/^\w[\w.-]{0,63}$/.test(name) || name === LOCAL) {
    throw new LatticeError(
      'USAGE',
      `--name takes 1 to 64 letters, digits, dots, dashes and underscores, and not "${LOCAL}".`,
    );
  }
  const dataDir = contextDir(name);
  const ca = options.caFile === undefined ? undefined : readPem(options.caFile);
  const secure = new URL(remoteTlsUrl(given.origin));
  // With --unencrypted too, a port that has TLS gets the password only over TLS.
  const isPlain =
    given.protocol === 'http:' && (secure.protocol === 'http:' || (options.unencrypted && !(await hasTls(secure))));
  if (!isPlain) {
    const fingerprint = await trustServer(secure, ca ?? (isContext(dataDir) ? loadEndpoints(dataDir).ca : undefined));
    if (fingerprint !== undefined) {
      io().stderr.write(
        `Trusting the site's CA on first use. Compare with the site's banner, or \`lattice ca export --json\` on a node:\n  SHA-256 ${fingerprint}\n`,
      );
    }
  }
  const username = options.username ?? process.env['LATTICE_USERNAME'] ?? 'operator';
  const known = options.passwordStdin ? undefined : (options.password ?? process.env['LATTICE_PASSWORD']);
  const password = known ?? (await readPassword());
  if (password === '')
    throw new LatticeError('USAGE', `Give the password of ${username} at the prompt, or with --password-stdin.`);
  const { url, description } = await findSite(isPlain ? given : secure, { username, password });

  await makePrivateDirectory(dataDir);
  await loadOrCreateSigningKey(join(dataDir, 'operator.key'));
  await saveSite(dataDir, { url, description }, { username, password });
  await writeFileAtomic(join(dataDir, URL_FILE), `${url}\n`);
  await setCurrentContext(name);
  const { site } = description;
  const text = `Logged in to the site ${site} as ${username}. The current context is ${name}; try \`lattice status\`.`;
  io().stdout.write(`${options.json ? JSON.stringify({ context: name, site, url, username }) : text}\n`);
  if (url.startsWith('http:') && !isLoopback(hostOf(url)))
    io().stderr.write('The connection is not encrypted, and neither is the password.\n');
  return EXIT.ok;
}

function parseAddress(address: string): URL {
  const host = isIPv6(address) ? `[${address}]` : address.replace(/\/$/, '');
  const url = URL.parse(address.includes('://') ? address : `https://${host}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.username !== '') {
    throw new LatticeError(
      'USAGE',
      `Give a host, or a gateway or console URL without credentials, such as https://192.168.1.10:${GATEWAY_PORT}.`,
    );
  }
  // Adds the gateway's default port, except to https://HOST, which may be a proxy on port 443.
  if (!address.startsWith('https://') && url.port === '' && !/:(80|443)(\/|$)/.test(host))
    url.port = String(GATEWAY_PORT);
  return url;
}

/** Fetches the site's description. If the URL is a web console's, asks the gateways that the console lists. */
async function findSite({ origin, hostname }: URL, account: Credentials): Promise<Discovered> {
  try {
    return await discover([origin], account);
  } catch (error) {
    if (codeOf(error) !== 'USAGE') throw error;
    const gateways = z
      .array(z.url())
      .min(1)
      .safeParse(await getFrom(origin, '/api/gateways', account)).data;
    if (gateways === undefined) throw error;
    const urls = gateways.map((url) =>
      isLoopback(hostOf(url)) ? Object.assign(new URL(url), { hostname }).origin : url,
    );
    return discover(origin.startsWith('https:') ? urls.map(tlsUrl) : urls, account);
  }
}
