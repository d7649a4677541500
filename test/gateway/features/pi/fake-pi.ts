import { execFile } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { shimConfigSchema } from '../../../../firmware-shim/config.ts';
import { RELEASE } from '../../../../firmware-shim/flash/node-runtime.ts';

const COMMANDS = {
  ...Object.fromEntries(['groupadd', 'useradd', 'usermod', 'chgrp', 'getent', 'sync'].map((name) => [name, ''])),
  sudo: 'exec "$@"',
  runuser: 'shift 3; exec "$@"',
  id: 'echo 0',
  uname: 'echo aarch64',
  getconf: 'echo 64',
  systemctl: 'echo "$*" >>"$LATTICE_ROOT/calls"; echo Connected',
};

/** A private root with the real shell and curl. Commands that would change this machine are stubs; `check:deb` runs the real ones. */
export function fakePi() {
  const root = mkdtempSync(join(tmpdir(), 'lattice-pi-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  const read = (path: string): string => readFileSync(join(root, path), 'latin1');
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content, { mode: 0o755, encoding: 'latin1' });
  };
  for (const folder of ['opt', 'run/systemd/system']) mkdirSync(join(root, folder), { recursive: true });
  for (const [name, body] of Object.entries(COMMANDS)) write(`bin/${name}`, `#!/bin/sh\n${body}\n`);
  write('boot/firmware/config.txt', '# Küche\narm_64bit=1\n');
  write('boot/firmware/overlays/i2c-sensor.dtbo', '\0bme280\0');
  write(`cache/lattice/${RELEASE}.gz`, gzipSync('#!/bin/sh\n'));
  vi.stubEnv('XDG_CACHE_HOME', join(root, 'cache'));
  const env = { PATH: `${root}/bin:${process.env['PATH']}`, LATTICE_ROOT: root, LATTICE_NODE_MIRROR: `file://${root}` };
  return {
    root,
    read,
    write,
    config: () => shimConfigSchema.parse(parse(read('etc/lattice/shim.yaml'))),
    installed: () => globSync(['{opt,etc}/*', 'calls'], { cwd: root }),
    paste: (line: string) =>
      new Promise<string>((resolve) => execFile('sh', ['-c', line], { env }, (_error, out, err) => resolve(out + err))),
  };
}
