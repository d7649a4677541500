import { UserProperty } from './user-property.ts';

/*
 * MQTT messages have no time of their own. So a broker that forwards a message adds an MQTT 5 user property with the value
 * "RECEIVED SENT": when the message was received, and when it was forwarded, in Unix ms by the sender's clock. The receiver
 * subtracts that wait from the arrival time, so the two clocks need not agree. Equal times mean no wait. Without SENT, RECEIVED
 * is used as it is.
 */
const VALUE = /^(\d{1,15})(?: (\d{1,15}))?$/;
/** A RECEIVED time more than ten years in the past is assumed to come from an unset clock, and is ignored. */
const AGE_MS_MAX = 10 * 365 * 86_400_000;

export class ReceiveTimeProperty {
  readonly #property: UserProperty;
  readonly #clocksAgreeMs: number;

  /** A message that arrives within `clocksAgreeMs` of SENT keeps RECEIVED exactly. */
  constructor(name: string, clocksAgreeMs: number) {
    this.#property = new UserProperty(name);
    this.#clocksAgreeMs = clocksAgreeMs;
  }

  encode(receivedMs: number, sentMs?: number): Buffer {
    return this.#property.encode(`${Math.floor(receivedMs)}${sentMs === undefined ? '' : ` ${Math.floor(sentMs)}`}`);
  }

  /** Finds the last occurrence of this property in a message's encoded MQTT properties. Returns its two times and its byte range. */
  find(
    properties: Buffer | undefined,
  ): { start: number; end: number; receivedMs: number; sentMs: number | undefined } | undefined {
    const found = properties && this.#property.find(properties);
    const times = found && VALUE.exec(found.value);
    if (!times) return undefined;
    const sentMs = times[2] === undefined ? undefined : Number(times[2]);
    return { start: found.start, end: found.end, receivedMs: Number(times[1]), sentMs };
  }

  /** When a message with these encoded properties was received, by the clock of `arrivedMs`. */
  timeOf(properties: Buffer | undefined, arrivedMs: number): number {
    const found = this.find(properties);
    if (found === undefined || found.receivedMs === found.sentMs) return arrivedMs;
    const skewMs = arrivedMs - (found.sentMs ?? arrivedMs);
    const firstMs = found.receivedMs + (Math.abs(skewMs) > this.#clocksAgreeMs ? skewMs : 0);
    return firstMs > arrivedMs - AGE_MS_MAX ? Math.min(firstMs, arrivedMs) : arrivedMs;
  }
}

/** Sent over bridges: when the message first reached a broker of any site. */
export const FIRST_RECEIVED = new ReceiveTimeProperty('lattice-received', 1_000);

/** Marks an old retained message of another broker. Its arrival says nothing about when it was published. */
export const UNDATED = new UserProperty('lattice-undated');
