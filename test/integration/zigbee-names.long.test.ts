import { expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { connect } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { startSite } from '../support/in-process/index.ts';
import { WebhookReceiver } from '../support/webhook.ts';

it('merges the two names of an earlier rename, follows the next, and reports a removal', async () => {
  const { node, clock } = await startSite();
  const phone = await WebhookReceiver.start();
  const hub = await connect(node, await node.json('device add z --kind zigbee2mqtt'), { keepalive: 0 });
  onTestFinished(() => Promise.all([phone.stop(), hub.endAsync(true)]).then());
  const send = (path: string, body: object) => {
    hub.publish(`zigbee2mqtt/${path}`, JSON.stringify(body), { qos: 1 });
    return clock.advance(1_000);
  };
  const list = (...names: string[]) =>
    send(
      'bridge/devices',
      names.map((name, at) => ({ friendly_name: name, ieee_address: `0x${at}`, definition: { model: 'T1' } })),
    );
  const shows = (part: object) =>
    eventually(async () => expect(await node.json('device show z.old')).toMatchObject(part));

  const cached = { temperature: -20, last_seen: Date.now() - 5 };
  await send('old', cached);
  await clock.advance(15_000);
  await send('new', cached);
  for (const name of ['new', 'spare', 'spare', 'new']) await send(name, { temperature: -19 });
  await eventually(async () =>
    expect((await queryStore(node.endpoints, 'SELECT temperature FROM reading'))[0]?.values).toHaveLength(6),
  );
  await expect(node.cli('device merge z.new z.spare --yes')).rejects.toThrow('Both devices have history');
  await node.cli('device merge z.old z.new --keep old --yes');

  await node.cli('device set z.old --label Fish');
  await node.cli(`alert add thaw --device z.old --webhook ${phone.url} --when`, 'temperature > -15');
  await list('new', 'spare');
  await list('newer', 'spare');
  await send('newer', { temperature: -18 });
  await shows({ label: 'Fish', meta: { name: 'newer' }, metrics: { temperature: -18 } });

  await list('newer', 'Cheese');
  await eventually(async () => expect(await node.cli('device list')).toMatch(/z\.old .* Fish .*\nz\.spare .* Cheese/));

  await node.cli('device remove z.spare --yes');
  await list();
  await shows({ availability: 'offline' });
  expect(await node.cli('device list')).not.toContain('spare');
  await clock.advance(10 * 60_000, { stepMs: 15_000 });
  await eventually(async () => expect(await node.cli('alert list')).toMatch(/no data/i));
  await eventually(() => expect(phone.states).not.toEqual([]));
});

it('asks a bridge that connects for its names, and no other subscriber', async () => {
  const { node } = await startSite({ settings: { inputs: { aliases: { barn: 'zigbee2mqtt' } } } });
  const heard: string[] = [];
  for (const [base, will] of [
    ['barn', 'status'],
    ['other', 'bridge/state'],
    ['barn', 'bridge/state'],
  ]) {
    const options = { will: { topic: `${base}/${will}`, payload: 'offline' } };
    const client = await connect(node, node.endpoints, options, (topic, body) =>
      heard.push(`${will}: ${topic} ${body}`),
    );
    onTestFinished(() => client.endAsync(true));
    await client.subscribeAsync(`${base}/#`);
  }
  await eventually(() => expect(heard).toEqual(['bridge/state: barn/bridge/request/permit_join {"time":0}']));
});
