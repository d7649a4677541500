import { spawnSync } from 'node:child_process';
import {
  accessSync,
  chmodSync,
  chownSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { shellQuote } from '../../../core/base/command/shell-quote.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  findKeyNote,
  readKeyFile,
  requireKey,
  serviceFolder,
  writeFileAtomic,
} from '../../../core/base/files/index.ts';
import { type Ipv4Address, ipv4Addresses, subnetOf } from '../../../core/net/index.ts';
import { checkSiteName, LOOPBACK, loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { whyCannotHold } from '../../../server/floating-setting.ts';
import { portsOf } from '../../../server/roster.ts';
import { onSystemFiles, removeOwn, type ServiceTarget, stopSteps, targetOf } from './files.ts';
import { keepalivedFiles, keepalivedPaths, type ServiceFile, UNIT_DIR } from './keepalived.ts';
import { unitText } from './unit.ts';

export interface InstallOptions {
  entry: string;
  data: string;
  user?: string;
  site?: string;
  listen?: string;
  portBase?: number;
  config?: string;
  encryptionKeyFile?: string;
  serial?: boolean;
  output: string;
  force: boolean;
  dryRun: boolean;
  json: boolean;
  /** Default: this machine's. */
  interfaces?: Ipv4Address[];
}

interface SystemUser {
  name: string;
  uid: number;
  gid: number;
}

const CREATE_USER = '`sudo useradd --system lattice` creates one';

/** Writes the units and creates the data folder; it does not call systemctl. Throws USAGE, REFUSED_FOR_SAFETY. */
export function installService(options: InstallOptions): Promise<number> {
  return onSystemFiles(() => install(options));
}

async function install(options: InstallOptions): Promise<void> {
  const { entry, listen, portBase, dryRun } = options;
  const target = targetOf(options.output);
  const { file, service, placeOf } = target;
  const dataDir = existsSync(options.data) ? realpathSync(options.data) : resolve(options.data);
  const user = serviceUser(options.user, dataDir);
  const config = options.config === undefined ? undefined : realpathSync(options.config);
  const keyFile = serviceKeyFile(dataDir, options.encryptionKeyFile);
  checkSiteName(dataDir, options.site);
  const flags = Object.entries({
    '--data': dataDir,
    '--site': options.site,
    '--listen': listen,
    '--port-base': portBase,
    '--config': config,
    '--encryption-key-file': keyFile,
  });
  const unit = unitText({
    user: user.name,
    dataDir,
    keyFile,
    serial: options.serial,
    isPackaged: resolve(options.data) === serviceFolder(),
    command: [
      process.execPath,
      resolve(packageRoot(entry), 'bin/lattice.js'),
      'serve',
      ...flags
        .filter(([, value]) => value !== undefined)
        .flat()
        .map(String),
    ],
    // Includes the whole enclosing node_modules, since npm may hoist dependencies above the package.
    readOnlyPaths: [
      process.execPath,
      ...libraryFolders(),
      packageRoot(entry).replace(/(\/node_modules)\/.*/, '$1'),
      ...(config ? [config] : []),
    ],
  });
  const keepalived = floatingFiles(service, dataDir, options);
  const files = [{ path: join(UNIT_DIR, basename(file)), text: unit, mode: 0o644 }, ...keepalived];
  let removed: string[] = [];
  if (!dryRun) {
    for (const { path, text } of files) {
      if (!options.force && existsSync(placeOf(path)) && readFileSync(placeOf(path), 'utf8') !== text)
        throw new LatticeError(
          'REFUSED_FOR_SAFETY',
          `${placeOf(path)} exists with other content; --force replaces it.`,
        );
    }
    accessSync(dirname(file), constants.W_OK);
    if (!existsSync(dataDir)) {
      mkdirSync(dataDir, { recursive: true });
      chmodSync(dataDir, 0o700);
      chownSync(dataDir, user.uid, user.gid);
    }
    for (const { path, text, mode } of files) {
      // The checks run as `nobody`, whatever the umask.
      if (mkdirSync(dirname(placeOf(path)), { recursive: true })) chmodSync(dirname(placeOf(path)), 0o755);
      await writeFileAtomic(placeOf(path), text);
      chmodSync(placeOf(path), mode);
    }
    if (keepalived.length === 0) removed = removeOwn(target, Object.values(keepalivedPaths(service)));
  }
  const text = dryRun
    ? [unit, ...keepalived.map(({ path, text }) => `# ==> ${path} <==\n${text}`)].join('\n')
    : stopSteps(removed) + nextSteps(target, files, user.name, dataDir);
  const json = { file, written: !dryRun, user: user.name, dataDir, unit, keepalived };
  io().stdout.write(options.json ? `${JSON.stringify(json)}\n` : text);
}

/** keepalived's files; none unless the node's site has a floating address and this node can hold it. */
function floatingFiles(service: string, dataDir: string, options: InstallOptions): ServiceFile[] {
  if (!existsSync(join(dataDir, 'mesh.json'))) return [];
  // The service's user can write mesh.json, and root runs the result. So take only an address and a port, which the schema checks.
  const { floatingAddress: address, listen = LOOPBACK, brokers } = loadEndpoints(dataDir, { allowsCopy: true });
  const broker = brokers.find(({ isRemote }) => !isRemote);
  if (address === undefined || broker === undefined) return [];
  const { interfaces = ipv4Addresses() } = options;
  const networkInterface = subnetOf(address, interfaces)?.name.replace(/:.*/, '');
  const fault = whyCannotHold(address, options.listen ?? listen, interfaces);
  if (fault !== undefined || networkInterface === undefined) {
    io().stderr.write(`keepalived is left out, because the floating address ${address} ${fault}.\n`);
    return [];
  }
  // Only the default ports have a separate one for TLS.
  const portBase = options.portBase ?? (broker.tlsPort === broker.port ? broker.port : undefined);
  return keepalivedFiles({ service, address, networkInterface, checkPort: portsOf({ portBase }).floatingCheck });
}

/** Folders of shared libraries outside the system's own. conda-forge's Node.js, which the launcher installs, has one. */
function libraryFolders(): string[] {
  const { sharedObjects } = process.report.getReport() as { sharedObjects: string[] };
  const libraries = sharedObjects.filter((path) => /^\/(?!(usr|lib|lib64)\/)/.test(path));
  return [...new Set(libraries.map((path) => resolve(dirname(path))))].sort();
}

/** Finds and verifies the encryption key file, so that the service can start. Throws ENCRYPTION_KEY_MISSING, ENCRYPTION_KEY_WRONG. */
function serviceKeyFile(dataDir: string, named: string | undefined): string | undefined {
  const note = findKeyNote(dataDir);
  const file = named ?? note?.keyFile;
  const key = file === undefined ? undefined : readKeyFile(file);
  if (note !== undefined && key !== undefined) requireKey(key, Buffer.from(note.keyId, 'hex'), note.folder);
  return key?.file;
}

function packageRoot(entry: string): string {
  return resolve(entry, entry.endsWith('.ts') ? '..' : '../..');
}

function serviceUser(named: string | undefined, dataDir: string): SystemUser {
  const folder = statSync(dataDir, { throwIfNoEntry: false });
  if (folder?.isDirectory() === false) throw new LatticeError('USAGE', `${dataDir} is not a folder.`);
  const key = String(named ?? folder?.uid ?? (process.getuid?.() || process.env['SUDO_UID'] || 0));
  const [name, , uid, gid] = (spawnSync('getent', ['passwd', '--', key], { encoding: 'utf8' }).stdout ?? '').split(':');
  if (!name) throw new LatticeError('USAGE', `There is no user "${key}"; ${CREATE_USER}.`);
  if (uid === '0' && named === undefined)
    throw new LatticeError('USAGE', `The service would run as root. Name a user with --user; ${CREATE_USER}.`);
  if (folder !== undefined && folder.uid !== Number(uid)) {
    throw new LatticeError(
      'USAGE',
      `${name} does not own ${dataDir}; \`sudo chown -R ${name}: FOLDER\` changes the owner.`,
    );
  }
  return { name, uid: Number(uid), gid: Number(gid) };
}

function nextSteps({ service, placeOf }: ServiceTarget, files: ServiceFile[], user: string, dataDir: string): string {
  const units = files.filter(({ path }) => path.endsWith('.service')).map(({ path }) => basename(path, '.service'));
  const steps = [
    ...(units.length > 1 && !existsSync('/usr/sbin/keepalived') ? ['sudo apt install keepalived'] : []),
    ...files
      .filter(({ path }) => placeOf(path) !== path)
      .map(
        ({ path, mode }) => `sudo install -D -m ${mode.toString(8)} ${shellQuote(placeOf(path))} ${shellQuote(path)}`,
      ),
    'sudo systemctl daemon-reload',
    `sudo systemctl enable ${units.join(' ')}`,
    `sudo systemctl restart ${units.join(' ')}`,
    `journalctl -fu ${service}`,
  ];
  return `Wrote ${files.map(({ path }) => placeOf(path)).join(', ')}. The service runs as ${user}, with its data in ${dataDir}.
Stop any \`lattice serve\` on that folder, then start the service and follow its log:

  ${steps.join('\n  ')}
`;
}
