import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { unitText, WATCHDOG_LINES } from '../../cli/commands/service/unit.ts';
import { messageOf } from '../../core/base/errors/index.ts';
import packageJson from '../../package.json' with { type: 'json' };
import { addNode, HOME, run } from './node.ts';

/* `npm run package:deb [-- ARCHITECTURE...]` builds .artifacts/lattice_VERSION_ARCHITECTURE.deb. It needs no root. */
const ARCHITECTURES = ['amd64', 'arm64'];
const DATA = '/var/lib/lattice';
const DOC = '/usr/share/doc/lattice';
/** A tilde sorts a pre-release before its release. */
const VERSION = packageJson.version.replace('-', '~');
const MAINTAINER = `Lattice maintainers <${process.env['DEBEMAIL'] || 'nobody@lattice.invalid'}>`;

const chosen = process.argv.length > 2 ? process.argv.slice(2) : ARCHITECTURES;
const read = (name: string): string => readFileSync(join(import.meta.dirname, 'files', name), 'utf8');

process.chdir(join(import.meta.dirname, '../..'));
process.umask(0o022);
const work = mkdtempSync(join(tmpdir(), 'lattice-deb-'));
try {
  if (chosen.some((name) => !ARCHITECTURES.includes(name))) throw new Error(`choose from ${ARCHITECTURES.join(', ')}`);
  run('npm', 'pack', '--pack-destination', work);
  mkdirSync('.artifacts', { recursive: true });
  for (const architecture of chosen) {
    const root = join(work, architecture);
    addLattice(join(root, HOME));
    const node = await addNode(architecture, join(root, HOME, 'node'), mkdtempSync(join(work, 'node-')));
    addSystemFiles(root, architecture, node);
    run('chmod', '-R', 'u+w,go=rX', root);
    const file = `.artifacts/lattice_${VERSION}_${architecture}.deb`;
    run('dpkg-deb', '--root-owner-group', '-Zxz', '-z1', '--build', root, file);
    process.stdout.write(`${file}, with ${node}\n`);
  }
} catch (error) {
  process.stderr.write(`Cannot build the package: ${messageOf(error)}\n`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true });
}

/** Unpacks the npm package, and adds its dependencies in the lockfile's versions. None of them has native code. */
function addLattice(home: string): void {
  mkdirSync(home, { recursive: true });
  run('tar', '-xmf', join(work, `${packageJson.name}-${packageJson.version}.tgz`), '--strip-components=1', '-C', home);
  const { packages } = JSON.parse(readFileSync('package-lock.json', 'utf8'));
  // Debian's policy checker refuses the settings of development tools, such as `.eslintrc.cjs`.
  const options = { recursive: true, filter: (file: string) => !basename(file).startsWith('.') };
  for (const path in packages) if (path && !packages[path].dev) cpSync(path, join(home, path), options);
}

function addSystemFiles(root: string, architecture: string, node: string): void {
  const write = (path: string, content: string | Buffer, mode = 0o644): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content, { mode });
  };
  const command = ['/usr/bin/lattice', 'serve', '--data', DATA];
  const unit = unitText({ user: 'lattice', command, dataDir: DATA, readOnlyPaths: [HOME], isPackaged: true });
  const signature = `${MAINTAINER}  ${new Date().toUTCString().replace('GMT', '+0000')}`;
  const changelog = `lattice (${VERSION}) unstable; urgency=medium\n\n  * See ${HOME}/CHANGELOG.md.\n\n -- ${signature}\n`;
  write('lib/systemd/system/lattice.service', unit.replace(/^.*?\. /, '# '));
  // The watchdog settings go in a systemd drop-in, so that they apply even if `lattice service install` has written a unit in /etc that
  // overrides the packaged one.
  write('lib/systemd/system/lattice.service.d/10-watchdog.conf', `[Service]\n${WATCHDOG_LINES}`);
  write('usr/bin/lattice', read('lattice'), 0o755);
  write('usr/share/lintian/overrides/lattice', read('lintian-overrides'));
  write(`${DOC}/copyright`, read('copyright'));
  write(`${DOC}/changelog.gz`, gzipSync(changelog, { level: 9 }));
  symlinkSync('../../../lib/lattice/docs', join(root, DOC, 'manual'));
  write('DEBIAN/md5sums', execFileSync('find', 'lib usr -type f -exec md5sum {} +'.split(' '), { cwd: root }));
  for (const name of ['preinst', 'postinst', 'prerm', 'postrm']) write(`DEBIAN/${name}`, read(name), 0o755);
  write(
    'DEBIAN/control',
    `Package: lattice
Version: ${VERSION}
Architecture: ${architecture}
Maintainer: ${MAINTAINER}
Installed-Size: ${Number.parseInt(run('du', '-sk', root), 10)}
Depends: adduser, ca-certificates, libatomic1, libc6 (>= 2.28), libstdc++6
Recommends: rclone, openssh-client
Section: net
Priority: optional
Description: MQTT broker, time-series store and console for sensors
 Lattice stores sensor readings, sends alerts and switches devices.
 This package runs one node as a service.
 .
 It includes ${node}.
`,
  );
}
