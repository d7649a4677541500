import { systemClock } from '../../../../core/base/time/index.ts';
import { LOOPBACK } from '../../../../core/site/local-mesh/index.ts';
import { connectToBroker, subscribe } from '../../../clients/mqtt.ts';
import { brokerHealth } from '../../../offline/status/status.ts';
import type { Timeline } from '../../../views/timeline.ts';
import type { ShowSite } from './site.ts';

const TOPIC = 'drill/count';
const BATCH = 100;

export async function federation(site: ShowSite, timeline: Timeline): Promise<string> {
  const endpoints = await site.plan({ brokers: 2, gateways: 1 });
  let isCut = false;
  for (const [at, { id, linkPort }] of site.layout.brokers.entries()) {
    const peers = [{ id, host: LOOPBACK, port: await site.relay(linkPort, () => !isCut) }];
    site.settings[site.layout.brokers[1 - at]!.id] = { links: { peers } };
  }
  timeline.act('start two linked brokers, and subscribe at broker-2');
  await site.start('broker-1', 'broker-2');
  const [publisher, subscriber] = await Promise.all(endpoints.brokers.map((at) => connectToBroker(endpoints, at)));
  const received: number[] = [];
  subscriber!.on('message', (_, payload) => received.push(Number(payload.toString())));
  await subscribe(subscriber!, [TOPIC], 1);
  let sent = 0;
  const publish = async (): Promise<void> => {
    timeline.act(`publish ${BATCH} messages at broker-1`);
    // One at a time, since a link counts its backlog in journal records, and a burst would share one.
    for (let left = BATCH; left > 0; left--) await publisher!.publishAsync(TOPIC, `${sent++}`, { qos: 1 });
    timeline.observe('broker-1', `has acknowledged ${sent} messages`);
  };
  const untilLink = (goal: string, isReached: (isUp: boolean, queued: number) => boolean): Promise<boolean> =>
    timeline.until(goal, async () => {
      const { state, backlogMessages } = (await brokerHealth(endpoints, endpoints.brokers[0]!, systemClock)).links[0]!;
      timeline.observe('broker-1', `link to broker-2 is ${state}, ${backlogMessages} journal records queued`, 'link');
      if (sent > 0) timeline.observe('broker-2', `has delivered ${received.length} of ${sent} to the subscriber`);
      return isReached(state === 'up', backlogMessages);
    });
  await untilLink('the link', (isUp) => isUp);
  await publish();
  await untilLink('the delivery', () => received.length >= sent);
  timeline.act('cut the link');
  isCut = true;
  await publish();
  await untilLink('the queue to fill', (isUp, queued) => !isUp && queued >= BATCH);
  timeline.act('heal the link');
  isCut = false;
  await untilLink('the queue to drain', (isUp, queued) => isUp && queued < BATCH && received.length >= sent);
  if (received.some((number, at) => number !== at)) throw new Error('a message arrived twice or out of order.');
  return `the subscriber at broker-2 received each of the ${sent} messages once, in order.`;
}
