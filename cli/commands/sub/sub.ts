import { once } from 'node:events';
import type { MqttClient } from 'mqtt';
import { io } from '../../../core/base/command/io.ts';
import { escapeField } from '../../../core/base/command/terminal.ts';
import { codeOf, EXIT } from '../../../core/base/errors/index.ts';
import { isStreamTopic, isVia, meshFilter, streamTopic } from '../../../core/protocol/index.ts';
import { type ConnectionOptions, connectClient, connectionLost, subscribe } from '../../clients/mqtt.ts';
import { printJson } from '../../clients/site.ts';

export interface SubOptions extends ConnectionOptions {
  /** Empty for all readings. */
  filters: readonly string[];
  qos: 0 | 1 | 2;
  count?: number | undefined;
  json: boolean;
}

export async function sub(options: SubOptions): Promise<number> {
  const client = await connectClient(options);
  const ended = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().once(signal, () => ended.abort());
  io().stdout.on('error', () => ended.abort());
  let left = options.count ?? Number.POSITIVE_INFINITY;
  let hasStateTopics = options.filters.length === 0;
  client.on('message', (topic, payload, packet) => {
    // A reading without `_via` is printed from its `state` topic.
    if (hasStateTopics && isStreamTopic(topic) && !isVia(payload)) return;
    if (left-- <= 0) return;
    const text = payload.toString();
    if (options.json) printJson({ topic, payload: text, qos: packet.qos, retain: packet.retain });
    else if (io().stdout.isTTY) io().stdout.write(`${escapeField(`${topic} ${text}`)}\n`);
    else io().stdout.write(Buffer.concat([Buffer.from(`${topic} `), payload, Buffer.from('\n')]));
    if (left <= 0) ended.abort();
  });
  const lost = connectionLost(client);
  if (options.filters.length === 0) hasStateTopics = await subscribeToReadings(client, options.qos);
  else await subscribe(client, options.filters, options.qos);
  if (!ended.signal.aborted) await Promise.race([once(ended.signal, 'abort'), lost]);
  await client.endAsync();
  return EXIT.ok;
}

/**
 * One of the two filters is enough: an account may be granted only one.
 * Resolves with whether the `state` topics were granted.
 */
async function subscribeToReadings(client: MqttClient, qos: SubOptions['qos']): Promise<boolean> {
  const filters = [meshFilter({ kind: 'state' }), streamTopic()];
  const results = await Promise.allSettled(filters.map((filter) => subscribe(client, [filter], qos)));
  const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
  if (errors.length === filters.length || errors.some((error) => codeOf(error) !== 'TOPIC_FORBIDDEN')) throw errors[0];
  return results[0]?.status === 'fulfilled';
}
