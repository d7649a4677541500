import { constants, existsSync } from 'node:fs';
import { open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, LatticeError } from '../../core/base/errors/index.ts';
import { writeFileAtomic } from '../../core/base/files/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import {
  configLines,
  enabledSensors,
  I2C_OVERLAY_PATH,
  PI_UART,
  withSensors,
} from '../../core/device/setup/sensors.ts';

/*
 * The shim cannot write config.txt. It writes the wanted sensors to a request file, whereupon lattice-sensors.path runs `writeSensors`
 * as root. That writes nothing into the shim's folders, so the shim learns the outcome from config.txt itself.
 */

const REQUEST = 'run/lattice/sensors';
const REQUEST_BYTES_MAX = 2_048;
const POLL_MS = 250;
/** systemd misses a change while the service runs, so the request is repeated. */
const [POLLS_PER_REQUEST, REQUESTS_MAX] = [12, 10];

/** Latin-1 keeps every byte of the owner's comments. */
const read = (path: string): Promise<string | undefined> => readFile(path, 'latin1').catch(() => undefined);
const failure = (text: string): LatticeError => new LatticeError('CONFIG_INVALID', text);

/** The part that runs as root, and does not trust the request. Resolves with exit code 0. Throws USAGE and CONFIG_INVALID. */
export async function writeSensors(request: string, bootConfig: string): Promise<number> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  const file = await open(request, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error) => {
    if (errnoOf(error) !== 'ENOENT') throw failure(`${request} cannot be read (${errnoOf(error)}).`);
  });
  if (file === undefined) return 0;
  try {
    if (!(await file.stat()).isFile()) throw failure(`${request} is not a regular file.`);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(REQUEST_BYTES_MAX + 1));
    const text = buffer.toString('latin1', 0, bytesRead);
    if (bytesRead > REQUEST_BYTES_MAX || !/^[\w@,]+\n$/.test(text))
      throw failure(`${request} is not a list of sensors.`);
    const before = await readFile(bootConfig, 'latin1');
    const after = withSensors(before, text.trim().split(','));
    if (after !== before) await writeFileAtomic(bootConfig, Buffer.from(after, 'latin1'), 0o644);
    return 0;
  } finally {
    await file.close();
  }
}

export type BootConfig = ReturnType<typeof bootConfigIn>;
/** The sensors with which the machine booted. */
export type Booted = { id: string; sensors: string[] };

/** The shim's part. `root` replaces / in tests. */
export function bootConfigIn(root: string, clock: Clock) {
  const boot = join(root, existsSync(join(root, 'boot/firmware/config.txt')) ? 'boot/firmware' : 'boot');
  const text = async (): Promise<string> => (await read(join(boot, 'config.txt'))) ?? '';
  const has = async (sensors: string[]): Promise<boolean> => text().then((now) => withSensors(now, sensors) === now);
  const sensors = async (): Promise<string[]> => enabledSensors(await text());
  const booted = async (known: Booted | undefined): Promise<Booted> => {
    const id = (await read(join(root, 'proc/sys/kernel/random/boot_id'))) ?? '';
    return known?.id === id ? known : { id, sensors: await sensors() };
  };
  return {
    sensors,
    booted,
    async describe(known: Booted | undefined): Promise<{ sensors: string[]; needsReboot: boolean }> {
      // join.sh leaves this file when it changes the sensors.
      const isMarked = existsSync(join(root, 'run/lattice-needs-reboot'));
      const isChanged = known !== undefined && (await booted(known)) === known && !(await has(known.sensors));
      return { sensors: await sensors(), needsReboot: isMarked || isChanged };
    },
    /** Throws unless this machine can take the sensors. */
    async checkSensors(sensors: string[]): Promise<void> {
      if (await has(sensors)) return;
      if (!existsSync(join(boot, 'config.txt'))) throw failure("Sensors need a Raspberry Pi's config.txt.");
      if (!existsSync(join(root, 'etc/systemd/system/lattice-sensors.path')))
        throw failure(
          'To change its sensors, this Pi needs one new install line: `lattice device add NAME --kind pi`.',
        );
      const overlay = await read(join(boot, I2C_OVERLAY_PATH));
      configLines({ sensors }, (path) => (path === I2C_OVERLAY_PATH ? overlay : undefined));
    },
    /** Throws if the text names the serial port of the GPIO header, and that is off or carries the login console. */
    async checkUart(inputs: string): Promise<void> {
      const port = PI_UART.exec(inputs)?.[0];
      if (port === undefined) return;
      const hasConsole = /\bconsole=(?:serial0|ttyAMA0|ttyS0)\b/.test((await read(join(root, 'proc/cmdline'))) ?? '');
      if (!hasConsole && existsSync(join(root, port))) return;
      const remedy =
        'On the Pi, run `sudo raspi-config`: under Interface Options, turn the serial login shell off and the port on. Then reboot.';
      throw failure(`${port} is off, or carries the login console. ${remedy}`);
    },
    /** Resolves once config.txt has the sensors. */
    async write(sensors: string[], signal: AbortSignal): Promise<void> {
      const request = join(root, REQUEST);
      try {
        for (let poll = 0; !(await has(sensors)); poll++) {
          if (signal.aborted || poll === POLLS_PER_REQUEST * REQUESTS_MAX)
            throw failure('config.txt was not written. On the Pi, see: journalctl -u lattice-sensors');
          if (poll % POLLS_PER_REQUEST === 0) await writeFileAtomic(request, `${['none', ...sensors].join()}\n`);
          await delay(clock, POLL_MS, signal);
        }
      } finally {
        await rm(request, { force: true });
      }
    },
  };
}
