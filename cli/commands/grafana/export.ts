import { existsSync, readFileSync } from 'node:fs';
import { chmod, mkdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { generatePassword } from '../../../core/auth/index.ts';
import { errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { removeIfThere, writeFileAtomic } from '../../../core/base/files/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import { type Endpoints, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import {
  DATA_SOURCES,
  dashboardsOf,
  type Language,
  languageOf,
  providers,
  setOf,
  storeUrlsOf,
} from '../../../dashboards/grafana/index.ts';
import { type Accounts, type Login, queryStatus, withAccounts } from './accounts.ts';
import { accessTo, givenStoreUrl, homePath, type StoreAccess, type StoreOptions, settingsOf } from './data-source.ts';

const HEADER = '# Written by `lattice grafana export`, which replaces this file.\n';
const ENV_FILE = 'grafana.env';
const COMPOSE_FILE = 'compose.yaml';
const DATA_SOURCE_FILE = 'provisioning/datasources/lattice.yaml';
const PROVIDER_FILE = 'provisioning/dashboards/lattice.yaml';
/** The version of @grafana/data that the dashboards are tested with. */
const GRAFANA_VERSION = '13.2.3';
/** The dashboards' mount point in the container. It is outside /var/lib/grafana, which is a Docker volume. */
const MOUNTED_DASHBOARDS = '/etc/grafana/lattice';
/** Grafana's package runs as its own user with ProtectHome=true, so everything is copied to /etc. */
const PACKAGE_STEPS = [
  `install -D -m 644 -t ${MOUNTED_DASHBOARDS} dashboards/*.json`,
  `install -D -m 644 ${DATA_SOURCE_FILE} /etc/grafana/${DATA_SOURCE_FILE}`,
  `install -D -m 644 package/lattice.yaml /etc/grafana/${PROVIDER_FILE}`,
  `install -m 600 ${ENV_FILE} /etc/grafana/lattice.env`,
  'install -D -m 644 package/lattice.conf /etc/systemd/system/grafana-server.service.d/lattice.conf',
  'systemctl daemon-reload',
  'systemctl restart grafana-server',
];

export async function grafanaExport(path: string, options: StoreOptions): Promise<number> {
  const dir = resolve(path);
  const endpoints = loadEndpoints(resolve(options.data));
  const language = languageOf(endpoints);
  const last = await onDisk(dir, async () => readLastExport(dir));
  const driver = endpoints.store.driver ?? 'embedded';
  const kept = last['LATTICE_EXPORT_DRIVER'] === driver ? last : {};
  const given = givenStoreUrl(options) ?? kept['LATTICE_EXPORT_STORE_URL'];
  const storeCa =
    options.storeCa && options.storeCa !== 'system'
      ? resolve(options.storeCa)
      : (options.storeCa ?? kept['LATTICE_EXPORT_STORE_CA']);
  const access = accessTo(endpoints, given ?? (storeUrlsOf(endpoints)[0] as string), storeCa);
  return withAccounts(options, endpoints, async (accounts) => {
    const { login, isNew } = await loginOf(endpoints, accounts, last);
    const environment = environmentFile({
      GF_SECURITY_ADMIN_PASSWORD: last['GF_SECURITY_ADMIN_PASSWORD'] ?? generatePassword(),
      LATTICE_DASHBOARDS_DIR: join(dir, 'dashboards'),
      LATTICE_STORE_USER: login?.username,
      LATTICE_STORE_PASSWORD: login?.password,
      LATTICE_EXPORT_DRIVER: driver,
      LATTICE_EXPORT_STORE_URL: given,
      LATTICE_EXPORT_STORE_CA: storeCa,
    });
    const files = publicFiles(endpoints, access, login);
    await onDisk(dir, () => writeFiles(dir, files, environment, language));
    if (login !== undefined && isNew) await accounts.save(login);
    const link = `http://localhost:3000${homePath(language)}`;
    const text = [
      `Wrote the provisioning files, the dashboards and ${COMPOSE_FILE} to ${dir}.`,
      `Store    ${access.url}`,
      `Account  ${login?.username ?? 'none; the store does not ask for one'}`,
      ...(isLoopback(hostOf(access.url))
        ? ['\nThe store is on loopback, so the container uses host networking. Docker Desktop needs that enabled.']
        : []),
      `\nRun \`docker compose up -d\` in that folder, and open ${link}`,
      `Log in as admin, with GF_SECURITY_ADMIN_PASSWORD from ${ENV_FILE}.`,
      "\nFor Grafana's Debian or RPM package, run these in that folder instead. An existing admin password stays.",
      ...PACKAGE_STEPS.map((step) => `  sudo ${step}`),
    ].join('\n');
    return {
      json: { dir, files: [ENV_FILE, ...Object.keys(files)], link, storeUrl: access.url, username: login?.username },
      text,
    };
  });
}

/** The last export's login, if it still works. */
async function loginOf(endpoints: Endpoints, accounts: Accounts, last: Record<string, string>) {
  const { LATTICE_STORE_USER: username, LATTICE_STORE_PASSWORD: password } = last;
  if (username !== undefined && password !== undefined && accounts.isSuitable(username)) {
    const login: Login = { username, password };
    if ((await queryStatus(endpoints, login)) !== 401) return { login, isNew: false };
  }
  return { login: accounts.next(username), isNew: true };
}

function publicFiles(endpoints: Endpoints, access: StoreAccess, login: Login | undefined): Record<string, string> {
  const language = languageOf(endpoints);
  const { name, uid } = DATA_SOURCES[language];
  // Escapes `$` as `$$`, because Grafana expands $NAME in provisioning files.
  const settings = JSON.parse(
    JSON.stringify(settingsOf(endpoints, access, login?.username)).replace(/\$/g, () => '$$'),
  );
  const secureJsonData = { basicAuthPassword: login && '$LATTICE_STORE_PASSWORD', tlsCACert: access.ca };
  const yaml = (content: object): string => HEADER + stringify(content);
  return {
    [COMPOSE_FILE]: yaml(compose(isLoopback(hostOf(access.url)))),
    [DATA_SOURCE_FILE]: yaml({ apiVersion: 1, datasources: [{ name, uid, ...settings, secureJsonData }] }),
    [PROVIDER_FILE]: yaml(providers()),
    'package/lattice.yaml': yaml(providers(MOUNTED_DASHBOARDS)),
    'package/lattice.conf': `${HEADER}[Service]\nEnvironmentFile=/etc/grafana/lattice.env\n`,
    ...Object.fromEntries(
      dashboardsOf(setOf(endpoints)).map((each) => [
        `dashboards/${each.uid}.json`,
        `${JSON.stringify(each, null, 2)}\n`,
      ]),
    ),
  };
}

/** Builds the Docker Compose file. With or without host networking, Grafana listens on loopback only. */
function compose(usesHostNetwork: boolean): object {
  const grafana = {
    image: `grafana/grafana:\${GRAFANA_VERSION:-${GRAFANA_VERSION}}`,
    restart: 'unless-stopped',
    ...(usesHostNetwork
      ? { network_mode: 'host' }
      : { ports: ['127.0.0.1:3000:3000'], extra_hosts: ['host.docker.internal:host-gateway'] }),
    env_file: [ENV_FILE],
    environment: {
      LATTICE_DASHBOARDS_DIR: MOUNTED_DASHBOARDS,
      ...(usesHostNetwork && { GF_SERVER_HTTP_ADDR: '127.0.0.1' }),
    },
    volumes: [
      ...['datasources', 'dashboards'].map((kind) => `./provisioning/${kind}:/etc/grafana/provisioning/${kind}:ro,z`),
      `./dashboards:${MOUNTED_DASHBOARDS}:ro,z`,
      'grafana-data:/var/lib/grafana',
    ],
  };
  return { services: { grafana }, volumes: { 'grafana-data': {} } };
}

/** Single-quotes each value, which Compose and systemd both read literally. They share no escape syntax, so a quote throws USAGE. */
function environmentFile(variables: Record<string, string | undefined>): string {
  const lines = Object.entries(variables).flatMap(([name, value]) => {
    if (value === undefined) return [];
    if (/['\p{Cc}]|\\$/u.test(value))
      throw new LatticeError(
        'USAGE',
        `${ENV_FILE} cannot hold ${name}: it has a single quote, a control character or a final backslash.`,
      );
    return `${name}='${value}'\n`;
  });
  return HEADER + lines.join('');
}

/** The variables of an earlier export. Throws REFUSED_FOR_SAFETY rather than replace someone else's files. */
function readLastExport(dir: string): Record<string, string> {
  const [environment = ''] = [ENV_FILE, COMPOSE_FILE, DATA_SOURCE_FILE, PROVIDER_FILE].map((name) => {
    const path = join(dir, name);
    const text = existsSync(path) ? readFileSync(path, 'utf8') : HEADER;
    if (text.startsWith(HEADER)) return text;
    throw new LatticeError('REFUSED_FOR_SAFETY', `${path} is not from an export. Move it, or choose another folder.`);
  });
  return Object.fromEntries(
    [...environment.matchAll(/^(\w+)=('?)(.*)\2$/gm)].map(([, name, , value]) => [name, value]),
  );
}

async function writeFiles(dir: string, files: Record<string, string>, environment: string, language: Language) {
  await mkdir(dir, { recursive: true });
  await writeFileAtomic(join(dir, ENV_FILE), environment, 0o600);
  for (const [name, content] of Object.entries(files)) {
    const path = join(dir, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFileAtomic(path, content);
    // Makes the files world-readable regardless of the umask, because Grafana runs as another user.
    await chmod(path, 0o644);
    for (let folder = dirname(name); folder !== '.'; folder = dirname(folder)) await chmod(join(dir, folder), 0o755);
  }
  // Removes the other query language's dashboards, in case the site has changed its store since the last export.
  for (const { uid } of dashboardsOf(language === 'influxql' ? 'metricsql' : 'influxql'))
    await removeIfThere(join(dir, 'dashboards', `${uid}.json`));
}

function onDisk<T>(dir: string, work: () => Promise<T>): Promise<T> {
  return work().catch((cause: unknown) => {
    if (cause instanceof LatticeError || errnoOf(cause) === undefined) throw cause;
    throw new LatticeError('USAGE', `Cannot export to ${dir}: ${messageOf(cause)}.`, { cause });
  });
}
