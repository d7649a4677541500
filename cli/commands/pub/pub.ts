import { io } from '../../../core/base/command/io.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { decodeMessage, MESH_ROOT } from '../../../core/protocol/index.ts';
import { type ConnectionOptions, connectClient } from '../../clients/mqtt.ts';

export interface PubOptions extends ConnectionOptions {
  topic: string;
  message: string;
  qos: 0 | 1 | 2;
  retain: boolean;
}

/** Throws USAGE, UNREACHABLE, AUTH_FAILED, PUBLISH_REFUSED. */
export async function pub({ topic, message, qos, retain, ...connection }: PubOptions): Promise<number> {
  if (topic === '' || /[+#\0]/.test(topic)) {
    throw new LatticeError('USAGE', `Invalid topic "${topic}": it must be non-empty, with no wildcard.`);
  }
  const client = await connectClient(connection);
  const isRefused = new Promise<boolean>((resolve) => {
    // In MQTT 3.1.1, a broker can refuse a publish only by closing the connection.
    client.once('close', () => resolve(true));
  });
  const published = client.publishAsync(topic, message, { qos, retain }).then(() => false);
  if (await Promise.race([published, isRefused])) {
    throw new LatticeError('PUBLISH_REFUSED', `The broker closed the connection on a publish to ${topic}.`);
  }
  await client.endAsync();
  const isRetainedDelete = retain && message === '';
  const [first, ...others] = isRetainedDelete ? [] : rejectionsOf(topic, message, systemClock.wallMs());
  if (first !== undefined) {
    const readings = others.length === 0 ? 'a reading' : `${others.length + 1} readings`;
    io().stderr.write(`Warning: published ${readings} that the gateway will reject. ${first.code}: ${first.message}\n`);
  }
  return EXIT.ok;
}

/** The errors with which a gateway will reject a message's readings. Empty for valid readings and for other topics. */
export function rejectionsOf(topic: string, message: string, nowWallMs: number): LatticeError[] {
  if (!topic.startsWith(`${MESH_ROOT}/`)) return [];
  const input = { topic, payload: Buffer.from(message), receivedMs: nowWallMs, account: '' };
  try {
    return decodeMessage(input, { site: '', timeZone: 'UTC' }).flatMap(({ error }) => error ?? []);
  } catch (error) {
    return [error as LatticeError];
  }
}
