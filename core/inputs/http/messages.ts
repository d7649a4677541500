import { assertNesting, LatticeError } from '../../base/errors/index.ts';
import { assertPayloadSize, decodeMessage, meshTopic } from '../../protocol/index.ts';

/** An authenticated request, without its token. */
export interface Upload {
  site: string;
  device: string;
  /** Still URL-encoded. */
  query: string;
  body: Buffer;
  receivedMs: number;
  /** A few short texts that are stored for the device if the reader changes them. */
  memory: Record<string, string>;
}

export interface Translation {
  /** MQTT messages that gateways already decode; none for an event without readings. */
  messages: { topic: string; payload: Buffer }[];
  /** The body of the response. Default: none, with status 204. */
  reply?: string;
  /** Why a part of the request was refused. It is the response, once the messages are stored. */
  refusal?: LatticeError;
}

const SECRET =
  /pass(?:key|word|wd)(?:~\d+)?$|^(?:pwd|api[_-]?key|app_s_key|(?:(?:access|auth|api)[_-]?)?token|secret)$/i;

/** Whether senders put credentials under this key. */
export const isSecret = (key: string): boolean => SECRET.test(key);

/** Serializes a value without its secrets. `original` is its source, which is returned if it has none. */
export function payloadOf(json: unknown, original?: Buffer): Buffer {
  assertNesting(json, 'READING_TOO_LARGE', 'The body');
  // Also looks at the source, since text after the end of the JSON has no keys.
  let hasSecret = /pass(?:key|word)=/i.test(original?.toString('latin1') ?? '');
  const text = JSON.stringify(json, (key, value: unknown) => {
    if (!isSecret(key)) return value;
    hasSecret = true;
    return undefined;
  });
  const payload = original === undefined || hasSecret ? Buffer.from(text) : original;
  assertPayloadSize(payload);
  return payload;
}

/** A message on the device's `state` topic. Throws the error for which a gateway would reject any of its readings. */
export function stateMessage({ site, device, receivedMs }: Upload, payload: Buffer): Translation['messages'][number] {
  const topic = meshTopic(site, device, 'state');
  const updates = decodeMessage({ topic, payload, receivedMs, account: device }, { site, timeZone: 'UTC' });
  const at = updates.findIndex(({ error }) => error !== undefined);
  const error = updates[at]?.error;
  if (error !== undefined) throw new LatticeError(error.code, `Reading ${at + 1}: ${error.message}`);
  return { topic, payload };
}
