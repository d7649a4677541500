import { HEALTH_INTERVAL_MS, type Health } from './health.ts';

/** The fields that change from one report to the next on a healthy node. */
const ROUTINE =
  /(Ms|Bytes|Ppm)$|^(uptimeS|weight|sent|received|forwarded|bytes(Sent|Received)|backlogMessages|bufferReadings|(published|delivered|received|stored|timeRefused)Total)$/;

/**
 * Chooses which health reports are published as retained messages, since each costs a disk sync on every broker: every second report, and
 * any that changes a field outside ROUTINE. Readers accept a retained report for at least three intervals.
 */
export class HealthRetention {
  #retained: { slot: number; content: string } | undefined;

  shouldRetain(health: Health, isForced = false): boolean {
    // Numbers the report intervals by the wall clock, so that all nodes retain their reports in the same (even) intervals.
    const slot = Math.round(health.atMs / HEALTH_INTERVAL_MS);
    // ROUTINE ignores `backlogMessages`, so the backlogs of links to other brokers are compared separately. They must be current in the
    // retained report, since `lattice serve` waits for them to reach 0 before it takes over a site from `lattice up`.
    const backlogs = health.kind === 'broker' ? health.links.map((link) => link.backlogMessages) : [];
    const content = JSON.stringify([health, backlogs], (key, value) => (ROUTINE.test(key) ? undefined : value));
    const last = this.#retained;
    if (!isForced && slot % 2 === 1 && last?.slot === slot - 1 && last.content === content) return false;
    this.#retained = { slot, content };
    return true;
  }
}
