import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { AssociationOptions } from '../../../../gateway/clock-sync/ntp/association.ts';
import { PEER_PATH } from '../../../support/peers.ts';

const run = promisify(execFile);
const env = { ...process.env, PATH: PEER_PATH, LC_ALL: 'C' };

/**
 * Measures the local clock's offset from the server with chronyd, in ms, without setting the clock. Rejects if chronyd gets no
 * result.
 */
export async function chronydOffsetMs(port: number): Promise<number> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-chronyd-'));
  try {
    const directives = [
      `server 127.0.0.1 port ${port} iburst`,
      `pidfile ${join(folder, 'pid')}`,
      'cmdport 0',
      'bindcmdaddress /',
    ];
    const args = ['-Q', '-t', '10', '-U', '-u', userInfo().username, '-F', '0', ...directives];
    const { stdout, stderr } = await run('chronyd', args, { env });
    const said = /wrong by (-?[\d.]+) seconds/.exec(stdout + stderr)?.[1];
    if (said === undefined) throw new Error(`chronyd found no offset: ${stdout}${stderr}`);
    return Number(said) * 1_000;
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** ntpdig can query only port 123, so run it under Debian's Python with getaddrinfo patched to substitute the port. */
const NTPDIG_AT_PORT = `
import runpy, shutil, socket, sys
real, port = socket.getaddrinfo, int(sys.argv[1])
socket.getaddrinfo = lambda host, _, *rest: real(host, port, *rest)
sys.argv = ['ntpdig'] + sys.argv[2:]
runpy.run_path(shutil.which('ntpdig'), run_name='__main__')
`;

/**
 * Defaults from RFC 5905 where it has one. Its 15 ppm frequency tolerance assumes a disciplined clock; a free-running one may
 * need 100.
 */
export const ASSOCIATION_DEFAULTS: Omit<AssociationOptions, 'nonce'> = {
  version: 4,
  burstPackets: 4,
  burstSpacingMs: 2_000,
  pollMs: 16_000,
  rootDistanceMsMax: 1_000,
  frequencyTolerancePpm: 15,
};

export interface NtpdigAnswer {
  offset: number;
  precision: number;
  host: string;
  stratum: number;
  leap: string;
}

/** Rejects when ntpdig finds no server that it accepts. */
export async function ntpdig(port: number): Promise<NtpdigAnswer> {
  const { stdout } = await run(
    '/usr/bin/python3',
    ['-c', NTPDIG_AT_PORT, String(port), '-j', '-t', '2', '-p', '4', '127.0.0.1'],
    { env },
  );
  return JSON.parse(stdout) as NtpdigAnswer;
}
