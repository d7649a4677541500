import { crc32 } from 'node:zlib';

/** How long after connecting or subscribing a remote broker may still be sending its retained messages, behind a backlog. */
const WINDOW_MS = 30_000;
/** Retained messages arrive in one burst, which a pause of this length ends. */
const PAUSE_MS = 1_000;
const TOPICS_MAX = 100_000;
/** New packet ids run ahead of the connection's first by at most this, plus one per millisecond. */
const IDS_AHEAD = 4_096;

type Retained = { topic: string; payload: Buffer; qos: number; messageId?: number | undefined };

/**
 * Distinguishes the retained messages that a remote broker replays when a bridge connects from new ones. MQTT flags both alike on a
 * bridge, and a sensor may repeat a value, so at most one message per topic counts as a replay: one that repeats the last payload,
 * or the topic's first one ever if it is part of the initial burst.
 *
 * Mosquitto also queues a copy of each at every attempt to connect. It numbers packets as it queues them, so those copies are repeats whose
 * ids are older than that of the connection's first packet. The queue may arrive after the replay. QoS 0 copies have no id, so every
 * QoS 0 repeat in the burst counts as one.
 */
export class ReplayWindow {
  firstPacketId: number | undefined;
  /** By topic: checksums of the last new payload and the last queued one, and whether the replay is over. */
  readonly #seen = new Map<string, { last: number | undefined; queued: number | undefined; isSettled?: boolean }>();
  #untilMs = Number.NEGATIVE_INFINITY;
  #burstUntilMs = Number.NEGATIVE_INFINITY;
  #hasBacklog = false;
  /** Messages of the burst that are being written. The remote broker may wait for their acknowledgements, which is no pause. */
  #writing = 0;

  /** From now on, expects one repeat per topic. `hasBacklog`: queued messages may precede it. */
  open(nowMs: number, hasBacklog: boolean): void {
    this.#seen.clear();
    this.#untilMs = nowMs + WINDOW_MS;
    this.#hasBacklog = hasBacklog;
  }

  expectBurst(nowMs: number): void {
    this.#burstUntilMs = nowMs + PAUSE_MS;
  }

  prolong(clock: { monotonicMs(): number }, afterWrite: (callback: () => void) => void): void {
    this.#writing += 1;
    afterWrite(() => {
      this.#writing -= 1;
      this.expectBurst(clock.monotonicMs());
    });
  }

  /** `before`: the topic's last payload at this broker. In the result, `isInBurst` means that the message prolongs the burst. */
  take({ topic, payload, qos, messageId = Number.NaN }: Retained, before: Buffer | undefined, nowMs: number) {
    const isInBurst = this.#writing > 0 || nowMs <= this.#burstUntilMs;
    if (!isInBurst && nowMs > this.#untilMs) return void this.#seen.clear();
    // Packet ids wrap around at 16 bits, also during an outage, so an old one can have any value.
    const idsAhead = (messageId - (this.firstPacketId ?? Number.NaN)) & 0xffff;
    const isQueued = idsAhead > IDS_AHEAD + Math.min(WINDOW_MS, nowMs - (this.#untilMs - WINDOW_MS));
    const seen = this.#seen.get(topic) ?? { last: before && crc32(before), queued: before && crc32(before) };
    if (this.#seen.size >= TOPICS_MAX) return undefined;
    const [checksum, previous] = [crc32(payload), isQueued ? seen.queued : seen.last];
    if (seen.isSettled && !isQueued) {
      seen.last = checksum;
      const isCopy = qos === 0 && isInBurst && checksum === previous && this.firstPacketId !== undefined;
      return { isInBurst: false, replay: isCopy ? 'same' : undefined };
    }
    const is = checksum === previous || checksum === seen.last ? 'same' : previous === undefined ? 'first' : 'changed';
    if (is !== 'same') seen.last = checksum;
    if (isQueued) seen.queued = checksum;
    else seen.isSettled = !(is === 'changed' && this.#hasBacklog && qos > 0);
    this.#seen.set(topic, seen);
    const isReplay = is === 'first' ? isInBurst || isQueued : is === 'same' && (isQueued || nowMs <= this.#untilMs);
    return { isInBurst: isInBurst && (isQueued || seen.isSettled), replay: isReplay ? is : undefined };
  }
}
