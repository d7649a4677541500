import { hostname } from 'node:os';
import { interfaceAddresses, isWildcard, parseHost } from '../../net/index.ts';
import { renewServerCertificate, rsaServerFile } from '../../net/tls/index.ts';
import { LOOPBACK, type MeshNetwork } from './network.ts';
import { readSecrets, secretsVersion, siteDirOf } from './secrets.ts';

const CHECK_INTERVAL_MS = 3_600_000;

/** Every name and address at which clients may reach this machine's listeners. */
function serverHosts({ listen, bindAddress, deviceHosts, floatingAddress }: MeshNetwork): string[] {
  const addresses = isWildcard(bindAddress) ? interfaceAddresses().map(({ address }) => address) : [bindAddress];
  const names = [hostname(), `${hostname().split('.')[0]}.local`].flatMap((name) => parseHost(name) ?? []);
  const hosts = [
    'localhost',
    LOOPBACK,
    '::1',
    listen,
    ...deviceHosts,
    ...addresses,
    ...names,
    floatingAddress ?? LOOPBACK,
  ];
  return [...new Set(hosts)].filter((host) => !isWildcard(host));
}

/** Returns a function that keeps the server certificates current. It is cheap to call while the hosts, the keys and the hour stay the same. */
export function certificateRenewer(dataDir: string): (network: MeshNetwork, nowMs: number) => Promise<void> {
  let checked = '';
  return async (network, nowMs) => {
    const hosts = serverHosts(network);
    const wanted = `${Math.floor(nowMs / CHECK_INTERVAL_MS)} ${hosts} ${secretsVersion(dataDir)}`;
    if (wanted === checked) return;
    const [siteDir, key] = [siteDirOf(dataDir), readSecrets(dataDir)?.serverKey];
    await renewServerCertificate(siteDir, hosts, nowMs, key?.pem);
    if (key?.rsaPem) await renewServerCertificate(siteDir, hosts, nowMs, key.rsaPem, rsaServerFile(siteDir));
    checked = wanted;
  };
}
