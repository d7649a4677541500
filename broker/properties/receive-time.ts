import { FIRST_RECEIVED, ReceiveTimeProperty } from '../../core/protocol/index.ts';
import { appended, type MessageProperties } from './message-properties.ts';
import { typeOf, valueEnd } from './wire.ts';

/**
 * Marks a receive time that cannot be corrected for clock steps by the message's journal position, as is usual. `retained`: the timestamp
 * of a stored retained message. `confirmed`: a time that NTP confirmed on another node, which needs no correction.
 */
export type TimeKind = 'retained' | 'confirmed';

interface Received {
  properties?: MessageProperties | undefined;
  receivedMs?: number | undefined;
  timeKind?: TimeKind | undefined;
}

interface Queued extends Received {
  /** The message's position in this broker's journal; undefined if it is from another broker's. */
  position?: number | undefined;
  /** It has waited for an unreachable broker, however briefly, so later messages may have overtaken it. */
  hasWaited?: boolean | undefined;
}

/** Corrects past receive times for later changes of this broker's wall clock. ClockEras implements it. */
interface ClockHistory {
  afterSteps(wallMs: number, position?: number): number;
  confirmedMs(wallMs: number, position?: number): number | undefined;
}

/**
 * Returns a message's properties with its receive time added, for forwarding. `via` is `bridge` for a broker of another site, and `link` or
 * `move` (session migration) for a broker of this site.
 */
export type WithReceiveTime = (message: Queued, via: 'bridge' | 'link' | 'move') => MessageProperties | undefined;

/** A message that is forwarded within this time of its receipt counts as live: the next broker timestamps it on arrival. */
const WAIT_MS_MIN = 5_000;
/** The longest expected delay in transit. With the default keepalive, a stalled connection is closed sooner. */
export const TRANSIT_MS_MAX = 120_000;
/**
 * The property that tells another broker of this site when a message reached the site. The brokers' clocks are synchronized, so up to 15 s
 * between sending and arrival is taken as network latency, and only more as a clock offset to correct.
 */
const SITE_RECEIVED = new ReceiveTimeProperty('lattice-queued', 15_000);

export function receiveTimeWriter(wallMs: () => number, history: () => ClockHistory | undefined): WithReceiveTime {
  return ({ properties, receivedMs, position: ownPosition, timeKind, hasWaited }, via) => {
    if (receivedMs === undefined && via !== 'bridge') return properties;
    const nowMs = wallMs();
    let [hereMs, sentMs]: [number, number | undefined] = [nowMs, nowMs];
    if (receivedMs !== undefined) {
      const position = timeKind === 'retained' ? undefined : ownPosition;
      const confirmedMs = timeKind === 'confirmed' ? receivedMs : history()?.confirmedMs(receivedMs, position);
      hereMs = confirmedMs ?? history()?.afterSteps(receivedMs, position) ?? receivedMs;
      if (confirmedMs !== undefined) sentMs = undefined;
    }
    if (via === 'link' && !hasWaited && isLive(hereMs, sentMs)) return properties;
    if (via !== 'bridge') return appended(properties, SITE_RECEIVED.encode(hereMs, sentMs));
    const firstMs = FIRST_RECEIVED.timeOf(properties && Buffer.from(properties.encoded, 'base64'), hereMs);
    // For a message that is forwarded promptly, send equal receive and send times, which mean "date it on arrival". The receiver still
    // needs the time, to recognize older messages that arrive afterwards.
    return appended(properties, FIRST_RECEIVED.encode(firstMs, isLive(firstMs, sentMs) ? firstMs : sentMs));
  };
}

function isLive(receivedMs: number, sentMs: number | undefined): boolean {
  return sentMs !== undefined && sentMs - receivedMs < WAIT_MS_MIN;
}

/**
 * Extracts and removes the receive-time property that another broker of this site appended when forwarding a message, so that subscribers
 * get only the publisher's properties. Without `arrivedMs` (the arrival time here), the two brokers' clocks are assumed to agree.
 */
export function takeReceiveTime(properties: MessageProperties | undefined, arrivedMs?: number): Received {
  const encoded = properties && Buffer.from(properties.encoded, 'base64');
  const found = SITE_RECEIVED.find(encoded);
  if (!encoded || found?.end !== encoded.length || !startsProperty(encoded, found.start))
    return { properties, receivedMs: arrivedMs };
  const rest = { ...properties, encoded: encoded.toString('base64', 0, found.start) };
  const own = rest.encoded || rest.expiry ? rest : undefined;
  if (found.sentMs === undefined) return { properties: own, receivedMs: found.receivedMs, timeKind: 'confirmed' };
  const receivedMs = arrivedMs === undefined ? found.receivedMs : SITE_RECEIVED.timeOf(encoded, arrivedMs);
  return { properties: own, receivedMs };
}

/** False if `start` is inside another property's value. */
function startsProperty(encoded: Buffer, start: number): boolean {
  let at = 0;
  while (at < start) at = valueEnd(encoded, at + 1, typeOf(encoded[at] as number));
  return at === start;
}
