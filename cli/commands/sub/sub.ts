import { once } from 'node:events';
import { escapeField } from '../../../core/command/terminal.ts';
import { EXIT } from '../../../core/errors/index.ts';
import { type ConnectionOptions, connectClient, connectionLost, subscribe } from '../../clients/mqtt.ts';
import { printJson } from '../../clients/site.ts';

export interface SubOptions extends ConnectionOptions {
  filters: readonly string[];
  qos: 0 | 1 | 2;
  count?: number | undefined;
  json: boolean;
}

export async function sub(options: SubOptions): Promise<number> {
  const client = await connectClient(options);
  const ended = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => ended.abort());
  process.stdout.on('error', () => ended.abort());
  let left = options.count ?? Number.POSITIVE_INFINITY;
  client.on('message', (topic, payload, packet) => {
    if (left-- <= 0) return;
    const text = payload.toString();
    if (options.json) printJson({ topic, payload: text, qos: packet.qos, retain: packet.retain });
    else if (process.stdout.isTTY) process.stdout.write(`${escapeField(`${topic} ${text}`)}\n`);
    else process.stdout.write(Buffer.concat([Buffer.from(`${topic} `), payload, Buffer.from('\n')]));
    if (left <= 0) ended.abort();
  });
  const lost = connectionLost(client);
  await subscribe(client, options.filters, options.qos);
  if (!ended.signal.aborted) await Promise.race([once(ended.signal, 'abort'), lost]);
  await client.endAsync();
  return EXIT.ok;
}
