import { pino } from 'pino';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { systemClock } from '../../../../../core/base/time/index.ts';
import { ProbeSocket, type ProbeSocketOptions, randomToken } from '../../../../../gateway/clock-sync/probe/index.ts';
import { SITE_KEY } from '../packets.ts';

/** An unstarted probe socket for site `home` on a free loopback port. */
export function newSocket(name: string, changes: Partial<ProbeSocketOptions> = {}): ProbeSocket {
  return new ProbeSocket({
    own: { site: 'home', name },
    boot: randomToken(),
    siteKey: SITE_KEY,
    listen: { host: '127.0.0.1', port: 0 },
    clock: systemClock,
    random: seededRandom(name),
    log: pino({ level: 'silent' }),
    ...changes,
  });
}
