import { expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { WebhookReceiver } from '../support/webhook.ts';
import { connect } from './served-node.ts';

const INTERVAL_MS = 15 * 60_000;
/** After each reading, timers fire at their exact times for this long. The clock then jumps to the next reading. */
const REACTION_MS = 1_500;
const READINGS_PER_DAY = 96;
const START_MS = Date.parse('2031-03-29T00:00Z');
const WARM = { fromMs: Date.parse('2031-03-30T14:00Z'), toMs: Date.parse('2031-03-30T15:00Z') };

/** The start of the current reading interval. */
const now = (): string => new Date(Date.now() - (Date.now() % INTERVAL_MS)).toISOString().slice(5, 16);

it('stores, alerts and switches for three days, across the change to summer time', async () => {
  const { node, clock } = await startSite({ at: START_MS });
  const phone = await WebhookReceiver.start();
  const sensor = await connect(node, await node.json('device add freezer'), { keepalive: 0 });
  const plugClient = await connect(node, node.endpoints, { keepalive: 0 });
  onTestFinished(() => Promise.all([phone.stop(), sensor.endAsync(true), plugClient.endAsync(true)]).then());
  const pump = await TasmotaPlug.attach(plugClient, 'pump');
  const events: string[] = [];
  pump.onToggle = () => events.push(`${now()} pump ${pump.toggles.at(-1)}`);
  phone.respond = (response) => {
    events.push(`${now()} thaw ${phone.states.at(-1)}`);
    response.end();
  };
  await node.cli('site set --time-zone Europe/Berlin');
  await node.cli(`alert add thaw --for 20m --webhook ${phone.url} --when`, 'temperature > -15');
  await eventually(() => node.cli('automation add water --duration 30m --switch pump --cron', '0 6 * * *'));
  await clock.advance(10_000);

  for (let sent = 1; sent <= 3 * READINGS_PER_DAY; sent++) {
    const temperature = Date.now() >= WARM.fromMs && Date.now() < WARM.toMs ? 4 : -20;
    sensor.publish('mesh/v1/home/freezer/state', JSON.stringify({ temperature }), { qos: 1 });
    await clock.advance(REACTION_MS);
    await clock.advance(START_MS + sent * INTERVAL_MS - Date.now(), { stepMs: INTERVAL_MS });
  }

  expect(events).toEqual([
    '03-29T05:00 pump ON',
    '03-29T05:30 pump OFF',
    '03-30T04:00 pump ON',
    '03-30T04:30 pump OFF',
    '03-30T14:30 thaw firing',
    '03-30T15:00 thaw resolved',
    '03-31T04:00 pump ON',
    '03-31T04:30 pump OFF',
  ]);
  const [days] = await queryStore(
    node.endpoints,
    'SELECT count(temperature), mean(temperature) FROM reading GROUP BY time(1d) fill(none)',
  );
  expect(days?.values.map(([, ...figures]) => figures)).toEqual([
    [READINGS_PER_DAY, -20],
    [READINGS_PER_DAY, -19],
    [READINGS_PER_DAY, -20],
  ]);
  await eventually(() => node.cli('status'));
});
