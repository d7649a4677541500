import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/** Runs a command on the Debian package's service, and returns its output. */
export const systemctl = (...args: string[]): string =>
  spawnSync('systemctl', [...args, 'lattice'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 2] }).stdout.trim();
