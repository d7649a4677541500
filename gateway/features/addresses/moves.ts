import { z } from 'zod';
import { DAY_MS } from '../../../core/base/time/units.ts';
import { SILENCE_MS } from '../../../core/protocol/liveness/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { SiteNetwork } from '../../wiring/index.ts';

/*
 * A site has moved when it no longer serves an address that it gave to devices. Only the times are saved. Which devices were left behind
 * follows from their last readings, so renames, removals and returns need no bookkeeping.
 */

export const ADDRESSES_KEY = 'lattice/addresses';
const MOVES_MAX = 20;
const NAMED_MAX = 20;
const SAME_CHECK_MS = 1_000;
/** If all devices fell silent up to this long before a move, they count as left behind: a router fails before it is replaced. */
const OUTAGE_MS_MAX = 2 * DAY_MS;

export const addressesSchema = z.object({
  /** The addresses that devices get, and since when. */
  hosts: z.record(z.string(), z.number()),
  /** When the site last had them, to within a day. */
  checkedMs: z.number(),
  /** The site had the address `from` since `sinceMs`, heard devices until `heardMs`, and missed the address at `atMs`. */
  moves: z.array(z.object({ from: z.string(), sinceMs: z.number(), heardMs: z.number(), atMs: z.number() })),
});
export type Addresses = z.infer<typeof addressesSchema>;
export type Move = Addresses['moves'][number];

export type Loss = Pick<Move, 'heardMs' | 'atMs'>;

export function withNetwork(
  saved: Addresses | undefined,
  { given, served }: Pick<SiteNetwork, 'given' | 'served'>,
  { nowMs, lossOf }: { nowMs: number; lossOf(host: string): Loss },
): Addresses {
  const { hosts = {}, moves = [], checkedMs = nowMs } = saved ?? {};
  const lost = Object.entries(hosts).flatMap(([from, sinceMs]): Move[] => {
    if (served.includes(from)) return [];
    const loss = lossOf(from);
    const heardMs = Math.max(loss.heardMs, checkedMs - OUTAGE_MS_MAX);
    // A machine without a battery-backed clock may start with a time before its last readings.
    return [{ from, sinceMs, heardMs, atMs: Math.ceil(Math.max(loss.atMs, heardMs)) }];
  });
  const sinceMsOf = (host: string): number =>
    hosts[host] ?? moves.find(({ from }) => from === host)?.sinceMs ?? (saved ? nowMs : 0);
  return {
    hosts: Object.fromEntries(given.map((host) => [host, sinceMsOf(host)])),
    checkedMs: Math.abs(nowMs - checkedMs) < DAY_MS ? checkedMs : nowMs,
    moves: [...moves.filter(({ from }) => !served.includes(from)), ...lost].slice(-MOVES_MAX),
  };
}

export const wasLastHeardAt = ({ sinceMs, atMs }: Move, seenMs: number): boolean => seenMs >= sinceMs && seenMs <= atMs;

/**
 * For a device last heard at the old address: `gone` if it was silent before the move, `awaited` for its silence limit after the move,
 * and then `missing`. One that reports only changes, such as a door, has no limit, and gets about a day.
 */
export function stateAfter(
  { heardMs, atMs }: Move,
  device: { seenMs: number; limitMs: number | null },
  nowMs: number,
): 'gone' | 'awaited' | 'missing' {
  const limitMs = device.limitMs ?? SILENCE_MS.repeated;
  if (heardMs - device.seenMs > limitMs) return 'gone';
  return nowMs - atMs > limitMs ? 'missing' : 'awaited';
}

/** Whether the site has only addresses that it had before these moves, as after the removal of a node. */
export const hasOnlyShrunk = ({ hosts, moves }: Addresses): boolean =>
  moves.every(({ atMs }) => Object.values(hosts).every((sinceMs) => sinceMs < atMs - SAME_CHECK_MS));

/** The devices come last, since a notification cuts a long text. */
export function moveFinding(
  from: readonly string[],
  to: readonly string[],
  devices: readonly string[],
  hasShrunk = false,
): Finding {
  const more = devices.length - NAMED_MAX;
  const labels = `${devices.toSorted().slice(0, NAMED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  const aspect = to.length === 0 ? 'address-lost' : hasShrunk ? 'address-removed' : 'address-changed';
  const addresses = { from: from.join(' and '), to: to.join(' and '), preferred: to[0] ?? '' };
  return findingOf('SITE_MOVED', {}, { aspect, ...addresses, count: devices.length, labels });
}
