import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, open } from 'node:fs';
import { realpath } from 'node:fs/promises';
import type { Duplex } from 'node:stream';
import { isatty, ReadStream } from 'node:tty';
import { promisify } from 'node:util';
import { errnoOf, LatticeError, messageOf } from '../errors/index.ts';

/** Default: 8 data bits, no parity, 1 stop bit. */
export interface SerialSettings {
  baudRate: number;
  dataBits?: 7 | 8 | undefined;
  parity?: 'none' | 'even' | 'odd' | undefined;
  stopBits?: 1 | 2 | undefined;
}

const RAW = ['raw', '-echo', '-iexten', 'clocal', 'cread', '-crtscts'];
const PARITY = { none: ['-parenb'], even: ['parenb', '-parodd', 'inpck'], odd: ['parenb', 'parodd', 'inpck'] };
const [EXIT_LOCKED, EXIT_NOT_FOUND] = [75, 127];
/** Two readers of one port would each get part of its bytes. The lock is skipped on a system without flock(1). */
const SET_UP = `flock -n 0 2>/dev/null; [ $? != 1 ] || exit ${EXIT_LOCKED}; exec stty "$@"`;
const STTY_TIMEOUT_MS = 5_000;
const CAUSES: Record<string, string> = {
  ENOENT: 'it does not exist; is the device plugged in?',
  EACCES: 'permission denied; add this user to the group dialout.',
  EBUSY: 'another program has it open.',
};

/**
 * Opens and locks a serial port, in raw mode. It uses stty(1) and needs no native add-on. The stream emits `close` when the device is
 * unplugged, and `destroy()` releases the port. Rejects with SERIAL_UNAVAILABLE.
 */
export async function openSerial(path: string, settings: SerialSettings): Promise<Duplex> {
  const held = new Set<number>();
  const release = (): void => held.forEach((fd) => void closeSync(fd));
  const openPort = async (): Promise<number> => {
    // Without O_NONBLOCK, open(2) waits for a modem's carrier.
    const fd = await promisify(open)(path, constants.O_RDWR | constants.O_NOCTTY | constants.O_NONBLOCK);
    held.add(fd);
    return fd;
  };
  try {
    const lock = await openPort();
    if (!isatty(lock)) throw new Error('it is not a serial port');
    // A pseudo-terminal, such as socat's, has no framing and refuses to set one.
    const isVirtual = (await realpath(path)).startsWith('/dev/pts/');
    await stty(lock, [`${settings.baudRate}`, ...RAW, ...(isVirtual ? [] : framing(settings))]);
    // libuv normally reopens a terminal, which would drop a lock, and then closes only its own descriptor.
    const fd = await openPort();
    const port = new ReadStream(fd);
    if ((port as unknown as { _handle: { fd: number } })._handle.fd === fd) held.delete(fd);
    const close = (): void => void port.destroy();
    return port.once('close', release).on('end', close).on('error', close);
  } catch (cause) {
    release();
    const reason = CAUSES[errnoOf(cause) ?? ''] ?? `${messageOf(cause)}.`;
    throw new LatticeError('SERIAL_UNAVAILABLE', `Cannot open ${path}: ${reason}`, { cause });
  }
}

function framing({ dataBits = 8, parity = 'none', stopBits = 1 }: SerialSettings): string[] {
  return [`cs${dataBits}`, ...PARITY[parity], stopBits === 2 ? 'cstopb' : '-cstopb'];
}

async function stty(fd: number, settings: string[]): Promise<void> {
  const child = spawn('/bin/sh', ['-c', SET_UP, 'sh', ...settings], {
    stdio: [fd, 'ignore', 'pipe'],
    timeout: STTY_TIMEOUT_MS,
  });
  let complaint = '';
  child.stderr?.on('data', (text) => {
    complaint += text;
  });
  const [code] = await once(child, 'close');
  if (code === EXIT_LOCKED) throw new Error('another program or input is using it');
  if (code === EXIT_NOT_FOUND) throw new Error('stty is not installed');
  if (code !== 0)
    throw new Error(`it does not accept ${settings[0]} baud or this framing (${complaint.split('\n')[0]})`);
}
