import type { MqttClient } from 'mqtt';
import { LatticeError } from '../../base/errors/index.ts';
import { chunksOf } from '../../base/structures/index.ts';
import { BROKERS_TOPIC } from '../../protocol/index.ts';

/** So many filters fit in one packet. */
const FILTERS_MAX = 1_000;

/**
 * Subscribes and resolves with the retained messages, by topic. MQTT does not mark their end, but a Lattice broker sends them
 * in subscription order and always retains its broker list, which is requested last. Rejects with UNREACHABLE on disconnect.
 */
export function readRetained(client: MqttClient, filters: readonly string[]): Promise<Map<string, Buffer>> {
  const messages = new Map<string, Buffer>();
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new LatticeError('UNREACHABLE', 'The broker did not send its retained messages.'));
    const collect = (topic: string, payload: Buffer, { retain }: { retain: boolean }): void => {
      if (!retain) return;
      if (topic !== BROKERS_TOPIC) return void messages.set(topic, payload);
      client.off('message', collect).off('close', fail);
      client.unsubscribe(BROKERS_TOPIC, () => resolve(messages));
    };
    client.on('message', collect).once('close', fail);
    client.subscribe([...filters, BROKERS_TOPIC], { qos: 0 }, (error) => error && fail());
  });
}

/** Reads retained messages and then unsubscribes, so that repeated calls stay within the broker's limit on subscriptions. */
export async function readRetainedOnce(client: MqttClient, filters: readonly string[]): Promise<Map<string, Buffer>> {
  const messages = new Map<string, Buffer>();
  for (const some of chunksOf(filters, FILTERS_MAX))
    for (const message of await readRetained(client, some).finally(() => client.unsubscribe([...some], () => {})))
      messages.set(...message);
  return messages;
}
