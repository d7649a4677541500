import { existsSync, globSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cacheDirectory } from '../../../bin/launcher/cache.js';
import { run } from '../../../scripts/deb/node.ts';

/**
 * A cached root for `qemu -L`, with Debian's arm64 Node.js at usr/bin/node, and its libraries. Cards get the nodejs.org build, but
 * tests may reach only package registries.
 */
export function arm64NodeRoot(): string {
  const cached = join(cacheDirectory(), `debian-node-arm64`);
  if (existsSync(cached)) return cached;
  mkdirSync(cacheDirectory(), { recursive: true });
  const work = mkdtempSync(`${cached}-new-`);
  try {
    downloadFromDebian(work);
    const root = join(work, 'root');
    mkdirSync(root);
    run('cp', '--archive', '--link', ...globSync(`${work}/unpacked/*/usr`), root);
    // Executables look for the dynamic loader in /lib, but the packages install it in /usr/lib.
    symlinkSync('usr/lib', join(root, 'lib'));
    renameSync(root, cached);
    return cached;
  } finally {
    rmSync(work, { recursive: true });
  }
}

/** Unpacks nodejs and each dependency into its own folder in `work`/unpacked. apt verifies them, and keeps its state in `work`. */
function downloadFromDebian(work: string): void {
  for (const folder of ['lists', 'archives', 'unpacked']) mkdirSync(join(work, folder));
  const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';
  writeFileSync(join(work, 'sources.list'), `deb [signed-by=${keyring}] http://deb.debian.org/debian forky main\n`);
  const options = [
    ...[`State=${work}`, 'State::status=/dev/null', `Cache=${work}`].map((each) => `-oDir::${each}`),
    ...[`sourcelist=${work}/sources.list`, 'sourceparts=/dev/null'].map((each) => `-oDir::Etc::${each}`),
    ...['Architecture', 'Architectures'].map((each) => `-oAPT::${each}=arm64`),
    '-oDebug::NoLocking=1',
  ];
  run('apt-get', ...options, 'update');
  run('apt-get', ...options, 'install', '--yes', '--download-only', '--no-install-recommends', 'nodejs');
  for (const file of globSync(`${work}/archives/*.deb`))
    run('dpkg-deb', '--extract', file, join(work, 'unpacked', basename(file, '.deb')));
}
