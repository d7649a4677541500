import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { systemClock } from '../../../core/base/time/index.ts';
import { makePayload } from '../../../firmware-shim/flash/payload.ts';
import { planFiles } from '../../../firmware-shim/flash/plan/plan.ts';
import type { MeshAt } from '../../../gateway/clock-sync/devices/index.ts';
import { eventually } from '../../support/eventually.ts';
import { MqttTimeServer } from '../../support/mqtt-time-server.ts';
import { PlainBroker } from '../../support/plain-broker.ts';
import { siteCertificate, tlsFront } from '../../support/tls-front.ts';
import { FakeSysfs } from '../fake-sysfs.ts';
import { SocketClient } from '../socket-client.ts';
import { BOOT_FILES } from './pi-image.ts';

const PSK = 'f42c6fc52df0ebef9ebb4b90b38a5f902e83fe1b135a70e23aed762e9710a12e';
/** The length of the simulated outage. `npm run evidence:shim` makes it five minutes. */
const OUTAGE_S = Number(process.env['LATTICE_OUTAGE_S'] ?? 2);
const WAIT_MS = 60_000;
/** The header of an arm64 executable. Neither Debian nor conda-forge serves Node.js 26 for arm64, so this machine's runs the shim. */
const ARM64_NODE = Buffer.from(`\x7fELF${'\0'.repeat(14)}\xb7\0`, 'latin1');

/** A fake mesh time that starts in 2001 and advances with this machine's monotonic clock. */
const meshAt: MeshAt = (monotonicMs) => ({ ms: 1e12 + monotonicMs, uncertaintyMs: 0.5, kind: 'relative' });
const meshNow = (): number => meshAt(systemClock.monotonicMs()).ms;

describe('the first boot', () => {
  let folder: string;
  let broker: PlainBroker;
  let front: Awaited<ReturnType<typeof tlsFront>>;
  let sysfs: FakeSysfs;
  let shim: ChildProcess | undefined;
  let time: MqttTimeServer | undefined;
  const at = (...parts: string[]): string => join(folder, ...parts);
  const calls = (): string[] => readFileSync(at('calls'), 'utf8').trim().split('\n');

  /** Runs the card's installer on a private root. Commands that would change this machine are only recorded. */
  function install(step: string): void {
    const env = { ...process.env, PATH: `${at('bin')}:${process.env['PATH']}`, LATTICE_ROOT: at('root') };
    const { status, stderr } = spawnSync('sh', [at('boot/lattice/install.sh'), step], { env, encoding: 'utf8' });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-boot-'));
    [broker, sysfs] = await Promise.all([new PlainBroker().start(), FakeSysfs.create()]);
    for (const name of ['bin', 'root/dev', 'boot/lattice']) mkdirSync(at(name), { recursive: true });
    writeFileSync(at('root/dev/watchdog'), '');
    for (const name of ['systemctl', 'groupadd', 'useradd', 'usermod', 'chgrp', 'rfkill', 'nmcli']) {
      writeFileSync(at('bin', name), `#!/bin/sh\necho ${name} "$@" >>${at('calls')}\n`, { mode: 0o755 });
    }
    writeFileSync(at('bin/getent'), '#!/bin/sh\n[ "$2" = 1000 ] && echo ann:x:1000:1000::/home/ann:/bin/sh\n', {
      mode: 0o755,
    });
    writeFileSync(at('node'), ARM64_NODE);
    const { ca, cert, key } = await siteCertificate();
    front = await tlsFront({ cert, key }, broker.port);
    const brokers = [`mqtts://127.0.0.1:${front.port}`];
    const { files } = planFiles({
      identity: {
        node: 'kitchen',
        site: 'home',
        instance: 'i',
        brokers,
        password: 'secret-word',
        ca,
        wifi: { ssid: 'Home', psk: PSK, country: 'GB' },
        user: 'ann',
        sshKeys: [],
        releaseKeys: [],
      },
      payload: await makePayload(at('cache'), at('node')),
      overlays: [],
      read: (path) => BOOT_FILES['cloud-init'][path],
    });
    for (const { path, content } of files) writeFileSync(at('boot', path), content);
  });
  afterAll(async () => {
    shim?.kill('SIGKILL');
    await time?.stop();
    await broker.kill();
    front.close();
    await sysfs.remove();
    rmSync(folder, { recursive: true });
  });

  it('installs without a network, once, and leaves no secret on the partition', () => {
    install('register');
    expect(calls()).toContain('systemctl enable lattice-install.service lattice-status.timer');
    const units = at('root/etc/systemd/system');
    expect(readFileSync(join(units, 'lattice-install.service'), 'utf8')).toContain(at('boot/lattice/install.sh'));
    install('run');
    expect(calls()).toEqual(
      expect.arrayContaining([
        'nmcli radio wifi on',
        'usermod -aG lattice ann',
        'systemctl enable lattice-shim.service',
      ]),
    );
    expect(readdirSync(units).sort()).toEqual([
      'lattice-reboot.path',
      'lattice-reboot.service',
      'lattice-sensors.path',
      'lattice-sensors.service',
      'lattice-shim.service',
      'lattice-status.service',
      'lattice-status.timer',
    ]);
    const watchdog = at('root/etc/systemd/system.conf.d/00-lattice-watchdog.conf');
    expect(readFileSync(watchdog, 'utf8')).toContain('RuntimeWatchdogSec=');
    expect(readdirSync(at('boot')).sort()).toEqual([
      'cmdline.txt',
      'config.txt',
      'lattice-status.txt',
      'meta-data',
      'user-data',
    ]);
    expect(spawnSync('grep', ['-rlE', `${PSK}|secret-word`, at('boot')]).status).toBe(1);
  });

  /** Runs the shim as its service does, with a clock that starts in 1970. Normally systemd creates its folders. */
  function startShim(): { output: string[]; end: (signal: 'SIGTERM' | 'SIGKILL') => Promise<number | null> } {
    const config = parse(readFileSync(at('root/etc/lattice/shim.yaml'), 'utf8'));
    const here = { dataDir: at('data'), socketPath: at('run/readings.sock'), sysfsRoot: sysfs.root, intervalMs: 200 };
    writeFileSync(
      at('shim.yaml'),
      stringify({ ...config, ...here, caFile: at('root', config.caFile), time: { waitMsMax: 3_600_000 } }),
    );
    writeFileSync(at('in-1970.mjs'), 'Date.now = () => Math.round(performance.now());');
    const unit = readFileSync(at('root/etc/systemd/system/lattice-shim.service'), 'utf8');
    const [node = '', ...rest] = (/^ExecStart=(.+)$/m.exec(unit)?.[1] ?? '')
      .replaceAll('/opt/lattice', at('root/opt/lattice'))
      .replace('/etc/lattice/shim.yaml', at('shim.yaml'))
      .split(' ');
    expect(readFileSync(node)).toEqual(ARM64_NODE);
    const child = spawn(process.execPath, ['--import', at('in-1970.mjs'), ...rest], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    shim = child;
    const output: string[] = [];
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => output.push(String(chunk)));
    const end = async (signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> => {
      const exited = once(child, 'exit');
      child.kill(signal);
      return (await exited)[0];
    };
    return { output, end };
  }
  const states = () => broker.received.filter(({ kind }) => kind === 'state').map(({ payload }) => JSON.parse(payload));
  let running: ReturnType<typeof startShim>;

  it('then the shim runs in 1970, and publishes over TLS in order, nothing from before its boot', async () => {
    const bootMs = meshNow();
    running = startShim();
    const { output } = running;
    await eventually(
      () =>
        expect(
          broker.received.some(({ kind }) => kind === 'time'),
          output.join(''),
        ).toBe(true),
      WAIT_MS,
    );
    expect(states()).toEqual([]);
    const knownMs = meshNow();
    time = await MqttTimeServer.start(broker.url, meshAt);
    await eventually(() => expect(states().length, output.join('')).toBeGreaterThan(5), WAIT_MS);
    // Any state message may carry these values: the first one may be sent before all sensors have been read.
    const values = { temperature: 21.53, humidity: 40.217, cpu_temperature: 48.312 };
    await eventually(() => expect(states(), output.join('')).toContainEqual(expect.objectContaining(values)));
    const timestamps = states().map(({ ts }) => ts as number);
    expect(timestamps).toEqual(timestamps.toSorted((one, other) => one - other));
    expect(timestamps[0]).toBeGreaterThan(bootMs);
    expect(timestamps[0]).toBeLessThan(knownMs);
    const meta = broker.received.find(({ kind }) => kind === 'meta');
    expect(JSON.parse(meta?.payload as string).model).toBe(`linux ${process.arch}`);
  });

  it('says that a sensor is unavailable when it is pulled out', async () => {
    await sysfs.unplug('sys/bus/iio/devices/iio:device0');
    await eventually(() => expect(states().at(-1)).toMatchObject({ temperature: null, cpu_temperature: 48.312 }));
  });

  it(
    `loses nothing that it said ok to, killed while the broker is away for ${OUTAGE_S} s [full]`,
    async () => {
      await time?.stop();
      await broker.kill();
      const awayMs = performance.now();
      const client = new SocketClient(at('run/readings.sock'));
      let written = 0;
      const program = setInterval(() => client.write(`reading x=${written++}\n`), Math.max(5, OUTAGE_S));
      await new Promise((resolve) => setTimeout(resolve, OUTAGE_S * 500));
      await eventually(() => expect(client.answers.length).toBeGreaterThan(20));
      await running.end('SIGKILL');
      clearInterval(program);
      client.close();
      const acknowledged = client.answers.filter((answer) => answer === 'ok').length;
      expect(acknowledged).toBe(client.answers.length);
      running = startShim();
      await new Promise((resolve) => setTimeout(resolve, OUTAGE_S * 1_000 - (performance.now() - awayMs)));
      await broker.start();
      time = await MqttTimeServer.start(broker.url, meshAt);
      const arrived = () =>
        [...broker.readings().values()]
          .map((same) => JSON.parse([...same][0] as string).x)
          .filter((x) => x !== undefined);
      await eventually(
        () => expect(arrived().length, running.output.join('')).toBeGreaterThanOrEqual(acknowledged),
        WAIT_MS,
      );
      const numbers = arrived().sort((one, other) => one - other);
      expect(numbers.slice(0, acknowledged)).toEqual(Array.from({ length: acknowledged }, (_, x) => x));
      expect(new Set(numbers).size).toBe(numbers.length);
      // On a busy machine, the rest of the start-up could outlast the deadline for stopping.
      await eventually(() => expect(running.output.join('')).toContain('synchronized with the mesh'), WAIT_MS);
      expect(await running.end('SIGTERM'), running.output.join('')).toBe(0);
    },
    2 * WAIT_MS + OUTAGE_S * 1_000,
  );
});
