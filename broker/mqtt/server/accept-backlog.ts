import type net from 'node:net';
import type { Clock } from '../../../core/base/time/index.ts';

/** A fleet reconnects all at once after an outage. Clients beyond the backlog wait a second or more to retry. */
export const ACCEPT_BACKLOG = { min: 128, max: 4_096 };
/** How long a connection may wait in the backlog of a saturated broker. Firmware gives up after 5 to 15 s. */
const WAIT_MS_MAX = 2_000;
const WINDOW_MS = 1_000;
/** With fewer connections than this in WAIT_MS_MAX, the broker is busy with something else, and the backlog stays as it is. */
const WANTED_MIN = 20;
/** The event loop utilization at which the broker counts as saturated. */
const BUSY_SHARE_MIN = 0.8;

/**
 * Shrinks a server's TCP accept backlog while the broker is saturated, to what it accepts in WAIT_MS_MAX. Otherwise the wait exceeds the
 * clients' timeout, and the broker spends all its time on handshakes with clients that have left. The kernel drops the excess at no cost.
 */
export function adaptBacklog(server: net.Server, clock: Clock, loopBusy: () => number): void {
  let window = { startMs: clock.monotonicMs(), accepted: 0 };
  server.on('connection', () => {
    window.accepted += 1;
    const elapsedMs = clock.monotonicMs() - window.startMs;
    if (elapsedMs < WINDOW_MS) return;
    const wanted =
      loopBusy() < BUSY_SHARE_MIN ? ACCEPT_BACKLOG.max : Math.round((window.accepted * WAIT_MS_MAX) / elapsedMs);
    // Node has no API for this, but listen(2) on a listening socket changes its backlog.
    const { _handle: handle } = server as net.Server & { _handle?: { listen(backlog: number): number } | null };
    if (wanted >= WANTED_MIN) handle?.listen(Math.min(ACCEPT_BACKLOG.max, Math.max(ACCEPT_BACKLOG.min, wanted)));
    window = { startMs: clock.monotonicMs(), accepted: 0 };
  });
}
