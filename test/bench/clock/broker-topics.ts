import type { Logger } from 'pino';
import { loginPassword } from '../../../core/auth/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { BrokerConnector } from '../../../core/net/mqtt/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import type { TimeTopics } from '../../../gateway/clock-sync/index.ts';
import { GatewayTopics } from '../../../gateway/clock-sync/time-topics.ts';
import { MeshClient } from '../../../gateway/pipeline/ingest/index.ts';
import { SITE, SITE_KEY } from './member-spec.ts';

/** A gateway's broker connection, used here only for time messages. Resolves once it has subscribed. */
export async function brokerTopics(
  brokerUrl: string,
  name: string,
  deps: { clock: Clock; random: Random; log: Logger },
): Promise<TimeTopics> {
  const client = new MeshClient({
    ...deps,
    connector: new BrokerConnector({ brokers: [brokerUrl] }),
    gatewayId: name,
    shards: [],
    filters: [meshTopic(SITE, name, 'time')],
    password: loginPassword(SITE_KEY, 'gateway', name),
    take: async (topic, payload) => {
      topics.deliver(topic, payload);
    },
  });
  const topics = new GatewayTopics({
    isUp: () => client.isUp,
    publish: (topic, payload) => client.publish(topic, payload, { qos: 0, retain: false }),
  });
  client.start();
  await client.subscribed;
  return topics;
}
