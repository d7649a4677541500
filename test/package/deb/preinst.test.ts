import { execFileSync } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

it.runIf(process.getuid?.() === 0)("keeps an upgrade's backup out of a folder that the service owns", () => {
  const root = mkdtempSync(join(tmpdir(), 'lattice-preinst-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const script = readFileSync(new URL('../../../scripts/deb/files/preinst', import.meta.url), 'utf8');
  const upgrade = () => execFileSync('sh', ['-c', script.replace(/\/(var|run|etc)\//g, `${root}$&`), 'sh', 'upgrade']);
  const [backups, elsewhere] = [join(root, 'var/backups/lattice'), join(root, 'elsewhere')];
  for (const path of [join(root, 'var/lib/lattice/store'), elsewhere]) mkdirSync(path, { recursive: true });
  upgrade();
  expect(readdirSync(join(backups, 'upgrades'))).toHaveLength(1);

  rmSync(join(backups, 'upgrades'), { recursive: true });
  chownSync(backups, 65534, 65534);
  symlinkSync(elsewhere, join(backups, 'upgrades'));
  upgrade();
  expect(readdirSync(elsewhere)).toEqual([]);
  expect(readdirSync(`${backups}-upgrades`)).toHaveLength(1);
});
