import { duration } from '../../../../core/base/command/output.ts';
import { PLAUSIBLE_SINCE_MS, type TimeDoubt } from '../../../../core/base/time/index.ts';
import { eventId, type NewEvent } from '../../notifications/index.ts';
import { type Facts, isSilenced, type Notification, type Report, type Rule } from '../core/index.ts';
import { type Recipients, toEachDestination } from '../evaluation/site-notices.ts';

/** How long after its start a gateway waits for the other gateways, and for its clock to be confirmed. */
const WAIT_MS = { peers: 60_000, clock: 300_000 };
/** Tolerance when comparing uptimes, since a peer's uptime is only as fresh as its last report. */
const START_SLACK_MS = 2_000;
/** The destinations of a rule about readings are notified of an outage this long, since nothing was watched meanwhile. */
const UNWATCHED_MS = 300_000;
const HISTORY_MS_MIN = 10_000;

export interface Restart {
  gateway: string;
  nowMs: number;
  upMs: number;
  /** The last time at which the previous run is known to have run; exactly its end if `isExact`. */
  lastRanMs: number;
  isExact: boolean;
  doubt: TimeDoubt | undefined;
  /** The machine has not rebooted since the previous run, or a time server has confirmed its clock. */
  isClockConfirmed: boolean;
  peers: readonly Report[];
  unreachable: readonly string[];
  timeZone: string | undefined;
}

export interface Downtime {
  fromMs: number;
  toMs: number;
  /** Undefined if the clock is wrong. */
  downMs: number | undefined;
  summary: string;
  facts: Facts;
}

/** The site's outage that ended with this gateway's start. `none` if another gateway ran meanwhile, or started first and reports it. */
export function downtimeOf(restart: Restart): Downtime | 'wait' | 'none' {
  const { gateway, nowMs, upMs, doubt, isClockConfirmed, peers, unreachable, timeZone } = restart;
  if (peers.some((peer) => peer.upMs > upMs + START_SLACK_MS)) return 'none';
  if (unreachable.length > 0 && upMs < WAIT_MS.peers) return 'wait';
  // A gateway without a leader has no mesh time, and uses its system clock.
  const isDoubted = !(
    doubt === undefined ||
    doubt === 'stepped' ||
    (doubt === 'unsynchronized' && upMs >= WAIT_MS.peers)
  );
  if ((isDoubted || !isClockConfirmed) && upMs < WAIT_MS.clock) return 'wait';
  const fromMs = Math.floor(Math.max(restart.lastRanMs, ...peers.map(({ lastRanMs = 0 }) => lastRanMs)));
  const toMs = Math.floor(nowMs - upMs);
  if (fromMs >= toMs && fromMs > restart.lastRanMs) return 'none';
  const [isWholeSite, isExact] = [
    unreachable.length === 0,
    restart.isExact && fromMs === Math.floor(restart.lastRanMs),
  ];
  const facts: Facts = { kind: 'downtime', downtime: { isWholeSite, isExact } };
  const subject = isWholeSite ? 'The site' : gateway;
  const others = isWholeSite ? '' : `. It cannot reach ${unreachable.join(', ')}, so the whole site may have been down`;
  if (isDoubted || fromMs > toMs || fromMs < PLAUSIBLE_SINCE_MS) {
    const summary = `${subject} was down for an unknown time, because its clock is or was wrong${others}`;
    return { fromMs: Math.min(fromMs, toMs), toMs, downMs: undefined, summary, facts };
  }
  const [span, from, to] = [duration(toMs - fromMs), localTime(fromMs, timeZone), localTime(toMs, timeZone)];
  const known = isExact ? `for ${span}, from ${from} to ${to}` : `for up to ${span}, between ${from} and ${to}`;
  const length = isClockConfirmed
    ? known
    : `after ${from}, for an unknown time: its clock says ${span}, but no time server has confirmed it`;
  const downMs = isClockConfirmed ? toMs - fromMs : undefined;
  return {
    fromMs,
    toMs,
    downMs,
    summary: `${subject} was down ${length}${others}`,
    facts: { ...facts, durationMs: downMs },
  };
}

/** One entry for the history, and one notification for each distinct destination of the rules that the outage outlasted. */
export function downtimeEvents(
  { fromMs, toMs, downMs = Number.POSITIVE_INFINITY, summary, facts }: Downtime,
  { site, rules, ...recipients }: { site: string; rules: Iterable<Rule> } & Recipients,
): NewEvent[] {
  const notificationOf = ({ id, name, when }: Pick<Rule, 'id' | 'name' | 'when'>): Notification => ({
    id: eventId(id, fromMs),
    site,
    rule: name,
    when,
    state: 'resolved',
    isPast: true,
    device: 'site',
    devices: [],
    count: 1,
    sinceMs: fromMs,
    atMs: toMs,
    summary,
    facts,
  });
  const outlasted = [...rules].filter((rule) => {
    const limitMs = ['node down', 'silent'].includes(rule.condition.kind) ? rule.forMs : UNWATCHED_MS;
    // Checks only one-off silences, so that an outage is still reported if it happens to end during a recurring silence.
    return downMs >= limitMs && !isSilenced({ silences: rule.silences }, 'site', toMs);
  });
  const events = toEachDestination(outlasted, recipients, notificationOf, downMs);
  if (events.length === 0 && downMs < HISTORY_MS_MIN) return [];
  const notification = notificationOf({ id: 'downtime', name: 'site', when: 'site down' });
  return [{ notification, isSilenced: false, isReminder: false, targets: [] }, ...events];
}

/** Such as `2026-03-29 14:30:05`. */
export function localTime(atMs: number, timeZone: string | undefined): string {
  return new Date(atMs).toLocaleString('sv', { timeZone });
}
