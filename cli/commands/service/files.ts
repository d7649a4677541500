import { existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { EXIT, errnoOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { keepalivedPaths, UNIT_DIR } from './keepalived.ts';
import { WRITTEN_BY } from './unit.ts';

export interface ServiceTarget {
  file: string;
  service: string;
  /** Where to write a file that belongs at `path`: beside the unit, if --output is outside systemd's folder. */
  placeOf(path: string): string;
}

/** Throws USAGE. */
export function targetOf(output: string): ServiceTarget {
  const file = resolve(output);
  if (!/^[\w.-]+\.service$/.test(basename(file)))
    throw new LatticeError('USAGE', '--output must be a file such as lattice.service.');
  const placeOf = (path: string): string => (dirname(file) === UNIT_DIR ? path : join(dirname(file), basename(path)));
  return { file, service: basename(file, '.service'), placeOf };
}

/** Runs a service command, and explains a missing permission. Throws USAGE, REFUSED_FOR_SAFETY. */
export async function onSystemFiles(action: () => Promise<void> | void): Promise<number> {
  if (process.platform !== 'linux') throw new LatticeError('USAGE', 'systemd services need Linux.');
  try {
    await action();
    return EXIT.ok;
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    const advice = /^(EACCES|EPERM)$/.test(errnoOf(cause) ?? '') ? ' Use sudo, or --output with another folder.' : '';
    throw new LatticeError('USAGE', `${messageOf(cause)}.${advice}`, { cause });
  }
}

/** Removes those of the files that `service install` wrote, with the links that `systemctl enable` made. */
export function removeOwn({ service, placeOf }: ServiceTarget, paths: readonly string[]): string[] {
  const own = paths.map(placeOf).filter((path) => existsSync(path) && readFileSync(path, 'utf8').includes(WRITTEN_BY));
  for (const path of own) {
    for (const folder of ['multi-user.target.wants', `${service}.service.wants`, ''])
      rmSync(join(dirname(path), folder, basename(path)), { force: true });
  }
  return own;
}

export function stopSteps(removed: readonly string[]): string {
  const units = removed.filter((path) => path.endsWith('.service')).map((path) => basename(path, '.service'));
  const stop =
    units.length === 0 ? '' : `Now run:\n\n  sudo systemctl stop ${units.join(' ')}\n  sudo systemctl daemon-reload\n`;
  return removed.length === 0 ? '' : `Removed ${removed.join(', ')}. The data folder is unchanged. ${stop}\n`;
}

export function uninstallService({ output, json }: { output: string; json: boolean }): Promise<number> {
  return onSystemFiles(() => {
    const target = targetOf(output);
    const removed = removeOwn(target, [target.file, ...Object.values(keepalivedPaths(target.service))]);
    const text = stopSteps(removed) || `\`lattice service install\` has written nothing in ${dirname(target.file)}.\n`;
    io().stdout.write(json ? `${JSON.stringify({ removed })}\n` : text);
  });
}
