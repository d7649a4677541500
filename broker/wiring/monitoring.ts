import { type BrokerHealth, HealthRetention, meshTopic } from '../../core/protocol/index.ts';
import { Balancer, followHealths } from '../load-balancing/index.ts';
import { healthMeter } from '../monitoring/health.ts';
import { MetricsServer } from '../monitoring/metrics/server.ts';
import { MosquittoTopics } from '../monitoring/mosquitto-topics.ts';
import { SystemTopics } from '../monitoring/system-topics.ts';
import { incompleteDenies } from '../mqtt/auth/index.ts';
import type { Ingress, MqttServer } from '../mqtt/server/index.ts';
import type { BrokerContext, BrokerPart } from './part.ts';
import type { SessionDrain } from './session-drain.ts';

interface MonitoringOptions extends Pick<MqttServer, 'drainableClients'>, SessionDrain {
  ingress: Ingress;
  /** Every part's fields of the health report. */
  reports: () => Partial<BrokerHealth>[];
}

/** Publishes the broker's health over MQTT and HTTP, and directs clients to brokers according to it. */
export interface Monitoring extends BrokerPart {
  balancer: Balancer;
  metrics: MetricsServer | undefined;
}

export function createMonitoring(context: BrokerContext, options: MonitoringOptions): Monitoring {
  const { config, brokerId, site, store, messageRouter, traffic } = context;
  const { ingress, reports, ...drain } = options;
  const publishSystem = (topic: string, payload: Buffer): void => messageRouter.publishSystem(topic, payload);
  const systemTopics = new SystemTopics(publishSystem);
  const mosquittoTopics = new MosquittoTopics(publishSystem);
  const measureHealth = healthMeter(context, () => [
    ...reports(),
    { problems: incompleteDenies(config.acl, context.directory) },
  ]);
  const retention = new HealthRetention();
  const balancer = new Balancer({
    ...context,
    random: context.random.fork('balance'),
    healths: followHealths(store.state.retained, site),
    publishHealth(isPeriodic) {
      const health = measureHealth();
      // While the journal has a fault, retain every report. Retaining writes to the journal, which tests whether it has recovered.
      const retain = retention.shouldRetain(health, !isPeriodic || store.fault !== undefined);
      ingress.publishOwn(meshTopic(site, brokerId, 'health'), Buffer.from(JSON.stringify(health)), { retain });
      systemTopics.update(health);
      const offline = [...store.state.sessions.values()].filter((each) => each.offlineSinceMs !== undefined).length;
      mosquittoTopics.update(health, { ...traffic.totals(), offline });
      return health;
    },
    publishSystem,
    publish: (topic, payload) => ingress.publishOwn(topic, payload),
    ...drain,
    audit: (act, username) => ingress.audit(act, username),
    remember: (isDraining) => context.drainMark.set(isDraining),
  });
  const metrics =
    config.metrics &&
    new MetricsServer({
      ...context,
      tls: config.tls,
      config: config.metrics,
      // Prometheus scrapes get their own meter, because each measurement restarts the interval of the event loop utilization.
      health: healthMeter(context, reports),
      stamps: store.hlc,
      retained: () => store.state.retained.entries(),
      alive: () => ({ id: brokerId, isDraining: balancer.isDraining, journalFault: store.fault }),
    });
  return {
    balancer,
    metrics,
    start: async () => metrics?.start(),
    ready: () => balancer.start(),
    health: () => ({ isDraining: balancer.isDraining }),
    tick: () => balancer.publishHealth({ isPeriodic: true }),
    halt: () => balancer.stop(),
    stop: async () => metrics?.stop(),
  };
}
