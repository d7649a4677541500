import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, watch, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { eventually } from '../../support/eventually.ts';
import type { TestMesh } from '../../support/mesh.ts';
import { FakeGpioTools } from '../gpio/fake-tools.ts';

export const BOOT_CONFIG = 'boot/firmware/config.txt';

/** The bundled shim, or the code `installed`, under a private root, with a stand-in for lattice-sensors.path. */
export async function sitePi(
  node: TestMesh,
  device: string,
  more: object = {},
  installed?: string,
  runtime = process.execPath,
) {
  const root = mkdtempSync(join(tmpdir(), 'lattice-setup-'));
  const write = (path: string, content: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  };
  const { username, password } = await node.json(`device add ${device}`);
  const { publicKey } = await node.json('artifact key');
  const config = {
    device,
    username,
    password,
    brokers: node.endpoints.brokers.map(({ port }) => `mqtt://127.0.0.1:${port}`),
    dataDir: join(root, 'data'),
    sysfsRoot: root,
    intervalMs: 200,
    time: { mode: 'system' },
    updates: { keys: [publicKey], stayMs: 300 },
    rebootCommand: ['touch', join(root, 'run/lattice/reboot')],
    ...more,
  };
  write('shim.mjs', installed ?? (await bundleShim()));
  write('proc/uptime', '1 1');
  write('proc/sys/kernel/random/boot_id', 'first');
  write(BOOT_CONFIG, 'arm_64bit=1\n');
  write('etc/systemd/system/lattice-sensors.path', '');
  write('run/lattice/keep', '');
  const [shim, request] = [join(root, 'shim.mjs'), join(root, 'run/lattice/sensors')];
  const asRoot = () =>
    execFile(process.execPath, [shim, '--write-sensors', request], { cwd: join(root, 'boot/firmware') });
  const watcher = watch(dirname(request), (_, name) => name === 'sensors' && existsSync(request) && asRoot());
  const gpio = await FakeGpioTools.create(join(root, 'bin'), 2);
  const env = { ...process.env, PATH: `${gpio.folder}:${process.env.PATH}` };
  const args = [shim, '--config', join(root, 'shim.yaml')];
  let child: ChildProcess | undefined;
  const pi = {
    root,
    gpio,
    once: () => promisify(execFile)(process.execPath, [...args, '--once']),
    write,
    output: '',
    read: (path: string): string => readFileSync(join(root, path), 'utf8'),
    pid: () => child?.pid,
    exited: () => once(child as ChildProcess, 'exit'),
    async start(changed: object = {}): Promise<void> {
      write('shim.yaml', JSON.stringify({ ...config, ...changed }));
      pi.output = '';
      child = spawn(runtime, args, { env });
      for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (pi.output += text));
      await eventually(async () => {
        if (!pi.output.includes('"connected"')) throw new Error(pi.output);
        if (config.updates && !installed) await node.cli(`device set ${device} --inputs`);
      }, 15_000);
    },
    async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
      if (child?.kill(signal)) await once(child, 'exit');
    },
    async destroy(): Promise<void> {
      watcher.close();
      await pi.stop('SIGKILL');
      rmSync(root, { recursive: true });
    },
  };
  await pi.start();
  return pi;
}
