import { isUtf8 } from 'node:buffer';

export const TOPICS_MAX = 1_000;
export const PAYLOAD_BYTES_MAX = 8 * 1024;
const TOPIC_CHARS_MAX = 512;
const PREVIEW_BYTES = 120;

export interface TopicRow {
  topic: string;
  /** Messages since the watch began. */
  count: number;
  /** This field and the following describe the latest message. */
  atMs: number;
  bytes: number;
  isRetained: boolean;
  preview: string;
}

export interface TopicMessage {
  /** Text, or hexadecimal bytes. */
  text: string;
  isBinary: boolean;
  /** Absent if the payload was truncated. */
  payloadBase64?: string;
}

export class TopicLog {
  readonly #entries = new Map<string, { row: TopicRow; payload: Buffer; isBinary: boolean }>();
  /** Topics with only a retained message; evicted to make room for live topics. */
  readonly #idle = new Set<string>();
  /** Messages dropped because of the topic count or length limit. */
  omitted = 0;

  add(topic: string, whole: Buffer, isRetained: boolean, atMs: number): void {
    const count = (this.#entries.get(topic)?.row.count ?? 0) + 1;
    if (count === 1 && (topic.length > TOPIC_CHARS_MAX || this.#entries.size >= TOPICS_MAX)) {
      this.omitted++;
      const [idle] = this.#idle;
      if (isRetained || idle === undefined || topic.length > TOPIC_CHARS_MAX) return;
      this.#idle.delete(idle);
      this.#entries.delete(idle);
    }
    if (isRetained && count === 1) this.#idle.add(topic);
    else this.#idle.delete(topic);
    const payload = Buffer.from(whole.subarray(0, PAYLOAD_BYTES_MAX));
    const isBinary = !isUtf8(whole);
    const preview = isBinary ? '(binary)' : payload.toString('utf8', 0, PREVIEW_BYTES);
    this.#entries.set(topic, {
      row: { topic, count, atMs, bytes: whole.length, isRetained, preview },
      payload,
      isBinary,
    });
  }

  rows(): TopicRow[] {
    return Array.from(this.#entries.values(), ({ row }) => row);
  }

  message(topic: string): TopicMessage | undefined {
    const entry = this.#entries.get(topic);
    if (entry === undefined) return undefined;
    const { row, payload, isBinary } = entry;
    const text = isBinary ? payload.toString('hex').replace(/..(?!$)/g, '$& ') : payload.toString();
    return { text, isBinary, ...(row.bytes === payload.length && { payloadBase64: payload.toString('base64') }) };
  }
}
