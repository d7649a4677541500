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
import { basename, dirname, resolve } from 'node:path';
import { EXIT, errnoOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { findKeyNote, readKeyFile, requireKey, writeFileAtomic } from '../../../core/files/index.ts';
import { unitText } from './unit.ts';

export interface InstallOptions {
  entry: string;
  data: string;
  user?: string;
  listen?: string;
  portBase?: number;
  config?: string;
  encryptionKeyFile?: string;
  output: string;
  force: boolean;
  dryRun: boolean;
  json: boolean;
}

interface SystemUser {
  name: string;
  uid: number;
  gid: number;
}

const CREATE_USER = '`sudo useradd --system lattice` creates one';

/** Writes the unit and creates the data folder; it does not call systemctl. Throws USAGE, REFUSED_FOR_SAFETY. */
export async function installService(options: InstallOptions): Promise<number> {
  if (process.platform !== 'linux') throw new LatticeError('USAGE', 'systemd services need Linux.');
  try {
    await install(options);
    return EXIT.ok;
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    const advice = /^(EACCES|EPERM)$/.test(errnoOf(cause) ?? '') ? ' Use sudo, or --output with another folder.' : '';
    throw new LatticeError('USAGE', `${messageOf(cause)}.${advice}`, { cause });
  }
}

async function install(options: InstallOptions): Promise<void> {
  const { entry, listen, portBase, dryRun } = options;
  const file = resolve(options.output);
  if (!/^[\w.-]+\.service$/.test(basename(file)))
    throw new LatticeError('USAGE', '--output must be a file such as lattice.service.');
  const dataDir = existsSync(options.data) ? realpathSync(options.data) : resolve(options.data);
  const user = serviceUser(options.user, dataDir);
  const config = options.config === undefined ? undefined : realpathSync(options.config);
  const keyFile = serviceKeyFile(dataDir, options.encryptionKeyFile);
  const flags = Object.entries({
    '--data': dataDir,
    '--listen': listen,
    '--port-base': portBase,
    '--config': config,
    '--encryption-key-file': keyFile,
  });
  const unit = unitText({
    user: user.name,
    dataDir,
    keyFile,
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
  if (!dryRun) {
    if (!options.force && existsSync(file) && readFileSync(file, 'utf8') !== unit) {
      throw new LatticeError('REFUSED_FOR_SAFETY', `${file} exists with other content; --force replaces it.`);
    }
    accessSync(dirname(file), constants.W_OK);
    if (!existsSync(dataDir)) {
      mkdirSync(dataDir, { recursive: true });
      chmodSync(dataDir, 0o700);
      chownSync(dataDir, user.uid, user.gid);
    }
    await writeFileAtomic(file, unit);
    chmodSync(file, 0o644);
  }
  const text = dryRun ? unit : nextSteps(file, user.name, dataDir);
  process.stdout.write(
    options.json ? `${JSON.stringify({ file, written: !dryRun, user: user.name, dataDir, unit })}\n` : text,
  );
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

function nextSteps(file: string, user: string, dataDir: string): string {
  const name = basename(file, '.service');
  const copy =
    dirname(file) === '/etc/systemd/system' ? '' : `  sudo cp ${JSON.stringify(file)} /etc/systemd/system/\n`;
  return `Wrote ${file}. The service runs as ${user}, with its data in ${dataDir}.
Stop any \`lattice serve\` on that folder, then start the service and follow its log:

${copy}  sudo systemctl daemon-reload
  sudo systemctl enable ${name}
  sudo systemctl restart ${name}
  journalctl -fu ${name}
`;
}
