import { connectAsync } from 'mqtt';
import { eventually } from '../../../cli/clients/eventually.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { encodeReading, meshTopic } from '../../../core/protocol/index.ts';
import { SITE } from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import type { Side } from './side.ts';

/** A generous startup timeout: Node-RED loads all its nodes at startup, and gateways must find each other. */
const START_MS_MAX = 60_000;
const RETRY_MS = 200;

/** Resolves once a probe reading has reached the store. */
export async function untilStored(side: Side): Promise<void> {
  const { ports, ca, username, password } = side;
  const client = await connectAsync(`${ca ? 'mqtts' : 'mqtt'}://127.0.0.1:${ports[0]}`, {
    username,
    password,
    ...(ca && { ca }),
  });
  const reading = { boot: 'b', timeQuality: 'sync', metrics: { temperature: 20 } } as const;
  let seq = 0;
  try {
    const check = async (): Promise<void> => {
      const payload = encodeReading({ ...reading, seq: ++seq, tsMs: Math.round(systemClock.wallMs()) });
      await client.publishAsync(meshTopic(SITE, 'first', 'state'), payload, { qos: 1 });
      const series = await queryStore(side, 'SELECT "seq" FROM "reading" LIMIT 1');
      if (series.length === 0) throw new Error(`${side.name}: no reading gets to the store.`);
    };
    await eventually(check, START_MS_MAX, RETRY_MS);
  } finally {
    await client.endAsync();
  }
}
