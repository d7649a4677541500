import { resolve } from 'node:path';
import { pino } from 'pino';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { hostService } from '../../../core/base/process/index.ts';
import { logNote, timeServerSchema, UdpTime } from '../../../core/device/clock-sync/mesh-clock/index.ts';
import { hostOf } from '../../../core/net/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { NtpServer } from '../../../gateway/clock-sync/ntp/index.ts';
import { ownName } from '../../clients/device-names.ts';
import { DEPS } from '../../clients/site.ts';
import { siteKeysOf } from '../../clients/site-keys.ts';

export interface ServeTimeOptions {
  data: string;
  host: string;
  port: number;
  /** The gateways' time servers, as host:port. Default: from the data folder. */
  server?: string[] | undefined;
  /** The device account to authenticate as, with `server`. */
  device: string;
  password?: string | undefined;
}

/** This process polls a gateway, so it is one stratum further from the reference. */
const REFERENCE_STRATUM = 2;

/** Follows mesh time as a device does, and serves it over NTP until signalled. Throws UNREACHABLE, USAGE, PORT_TAKEN, PORT_UNUSABLE. */
export async function serveTime(options: ServeTimeOptions): Promise<number> {
  const { servers, device, password } = await sourceOf(options);
  return hostService(async () => {
    const log = pino({ base: { part: 'time' } });
    const { clock, random } = DEPS;
    const source = new UdpTime({ clock, random, servers, device, password, onNote: (note) => logNote(log, note) });
    const server = new NtpServer({
      host: options.host,
      port: options.port,
      clock,
      log,
      meshAt: (monotonicMs) => {
        const { ms, uncertaintyMs, kind } = source.clock.at(monotonicMs);
        if (kind === 'none') return { kind };
        return kind === 'absolute'
          ? { kind, ms, uncertaintyMs, referenceStratum: REFERENCE_STRATUM }
          : { kind, ms, uncertaintyMs };
      },
    });
    await server.start();
    source.start();
    log.info(server.address, 'serving mesh time over NTP');
    return {
      detail: { ...server.address },
      stop: async () => {
        source.stop();
        await server.stop();
      },
    };
  });
}

export async function sourceOf({ data, server, device, password }: ServeTimeOptions) {
  if (server !== undefined) {
    if (password === undefined) throw new LatticeError('USAGE', '--server needs the --password of --device.');
    const servers = server.map((text) => {
      const { data: parsed } = timeServerSchema.safeParse(text);
      if (parsed === undefined) throw new LatticeError('USAGE', `--server takes host:port, not ${text}.`);
      return parsed;
    });
    return { servers, device, password };
  }
  const dataDir = resolve(data);
  const { gateways } = loadEndpoints(dataDir);
  // Under `lattice up`, gateways serve time on the UDP port with the same number as their HTTP port.
  const servers = gateways.map(({ http }) => ({ host: hostOf(http), port: Number(new URL(http).port) }));
  const own = await ownName({ data }, device, true);
  return { servers, device: own, password: await siteKeysOf(dataDir).devicePassword(own) };
}
