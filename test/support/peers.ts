import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { describe } from 'vitest';

export const ZOOKEEPER_JAR = '/usr/share/java/zookeeper.jar';
/** The headless shell has Chromium's engine without the browser's own UI, and needs half the CPU time. */
export const CHROMIUM = '/usr/bin/chromium-headless-shell';

/** The real programs that tests use, and their Debian packages. */
const PEERS = {
  mosquitto_pub: 'mosquitto-clients',
  mosquitto_sub: 'mosquitto-clients',
  mosquitto: 'mosquitto',
  influxd: 'influxdb',
  influx: 'influxdb-client',
  'victoria-metrics': 'victoria-metrics',
  '/usr/lib/postgresql': 'postgresql',
  etcd: 'etcd-server',
  etcdctl: 'etcd-client',
  [ZOOKEEPER_JAR]: 'zookeeper',
  java: 'default-jre-headless',
  curl: 'curl',
  zsh: 'zsh',
  prometheus: 'prometheus',
  promtool: 'prometheus',
  openssl: 'openssl',
  tcpdump: 'tcpdump',
  keepalived: 'keepalived',
  nft: 'nftables',
  nginx: 'nginx',
  chromium: 'chromium-headless-shell',
  '/usr/lib/libreoffice/program/libsclo.so': 'libreoffice-calc-nogui',
  chronyd: 'chrony',
  ntpdig: 'ntpsec-ntpdig',
  faketime: 'faketime',
  mcopy: 'mtools',
  'fsck.fat': 'dosfstools',
  sfdisk: 'fdisk',
  xz: 'xz-utils',
  python3: 'python3',
  '/usr/lib/python3/dist-packages/paho': 'python3-paho-mqtt',
  mbpoll: 'mbpoll',
  rclone: 'rclone',
  'ssh-keyscan': 'openssh-client',
  socat: 'socat',
  '/usr/lib/python3/dist-packages/pymodbus': 'python3-pymodbus',
  '/usr/lib/python3/dist-packages/serial_asyncio': 'python3-serial-asyncio',
  '/usr/lib/python3/dist-packages/dissononce': 'python3-dissononce',
  nc: 'netcat-openbsd',
  cc: 'gcc',
  'g++': 'g++',
  'systemd-analyze': 'systemd',
  // Imported by cloud-init's validators; see test/firmware-shim/flash/validators.long.test.ts.
  '/usr/lib/python3/dist-packages/yaml': 'python3-yaml',
  '/usr/lib/python3/dist-packages/jsonschema': 'python3-jsonschema',
  '/usr/lib/python3/dist-packages/requests': 'python3-requests',
  '/usr/lib/python3/dist-packages/jinja2': 'python3-jinja2',
  '/usr/lib/python3/dist-packages/configobj': 'python3-configobj',
  '/usr/lib/python3/dist-packages/jsonpatch.py': 'python3-jsonpatch',
  'firefox-esr': 'firefox-esr',
  WebKitWebDriver: 'webkit2gtk-driver',
  Xvfb: 'xvfb',
  dnsmasq: 'dnsmasq-base',
  busybox: 'busybox',
  'avahi-daemon': 'avahi-daemon',
  rtl_433: 'rtl-433',
  collectd: 'collectd-core',
  // For collectd's write_http plugin. The mqtt plugin's library comes with mosquitto_pub.
  '/usr/share/doc/libcurl3-gnutls': 'libcurl3-gnutls',
  '/usr/share/doc/libyajl2': 'libyajl2',
  '/usr/include/mbedtls': 'libmbedtls-dev',
  '/usr/include/bearssl': 'libbearssl-dev',
} as const;

export type Peer = keyof typeof PEERS;

/** Packages that only the `*.full.test.ts` files need. */
export const FULL_PEERS: readonly Peer[] = [
  '/usr/lib/libreoffice/program/libsclo.so',
  'firefox-esr',
  'WebKitWebDriver',
  'Xvfb',
  'dnsmasq',
  'busybox',
  'avahi-daemon',
  'rtl_433',
  'collectd',
  '/usr/share/doc/libcurl3-gnutls',
  '/usr/share/doc/libyajl2',
  '/usr/include/mbedtls',
  '/usr/include/bearssl',
];
const USUAL_PEERS = (Object.keys(PEERS) as Peer[]).filter((peer) => !FULL_PEERS.includes(peer));

/** Makes tests fail instead of skipping when a peer is missing. */
export const ARE_PEERS_REQUIRED = process.env['LATTICE_TEST_REQUIRE_PEERS'] === '1';

/** Servers are installed in sbin, which is not on a normal user's PATH. */
export const PEER_PATH = `${process.env['PATH']}:/usr/sbin:/sbin`;

/** The programs that Debian lacks, and their conda-forge packages. */
export const CONDA_PEERS = { duckdb: 'duckdb-cli', ntfy: 'ntfy', weed: 'seaweedfs' } as const;
export type CondaPeer = keyof typeof CONDA_PEERS;

export const PEER_CACHE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'lattice-tests');

/** It needs the compiler API of TypeScript 5, so it cannot share the project's node_modules. */
export const OPENAPI_TYPESCRIPT = {
  packages: ['openapi-typescript@7.13.0', 'typescript@5.9.3'],
  prefix: join(PEER_CACHE, 'openapi-typescript'),
  command: join(PEER_CACHE, 'openapi-typescript/node_modules/.bin/openapi-typescript'),
};

export function condaPrefix(peer: CondaPeer): string {
  return join(PEER_CACHE, peer);
}

/** The test suite's own copy of the program, or else its name on the PATH. */
export function condaCommand(peer: CondaPeer): string {
  const own = join(condaPrefix(peer), 'bin', peer);
  return existsSync(own) ? own : peer;
}

/**
 * Whether to run the tests that need this program. If peers are required and micromamba could have installed the program, they run even
 * when it is missing, so that they fail instead of being skipped.
 */
export function hasCondaPeer(peer: CondaPeer): boolean {
  return isInstalled(condaCommand(peer)) || (ARE_PEERS_REQUIRED && isInstalled('micromamba'));
}

export function isInstalled(peer: Peer | (string & {})): boolean {
  if (peer === 'chromium') return existsSync(CHROMIUM);
  if (peer.startsWith('/')) return existsSync(peer);
  return spawnSync('sh', ['-c', `command -v ${peer}`], { env: { ...process.env, PATH: PEER_PATH } }).status === 0;
}

/** The packages to install so that no peer is missing. */
export function missingPackages(peers: readonly Peer[] = USUAL_PEERS): string[] {
  const missing = peers.filter((peer) => !isInstalled(peer));
  return [...new Set(missing.map((peer) => PEERS[peer]))];
}

/**
 * `describe` for tests that need real programs. If one is missing, they are skipped and the title names the package to install.
 */
export function describeWithPeers(name: string, peers: readonly Peer[], body: () => void): void {
  const missing = peers.filter((peer) => !isInstalled(peer));
  if (missing.length === 0 || ARE_PEERS_REQUIRED) {
    describe(name, body);
    return;
  }
  const packages = missingPackages(missing).join(' ');
  describe.skip(`${name} (needs ${missing.join(', ')}: apt-get install ${packages})`, body);
}
