import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../../cli/clients/mqtt.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { TasmotaPlug } from '../../../support/tasmota-plug.ts';
import { firstOf } from '../../../support/tier.ts';
import { failReplaceEvents } from '../edits/failing-events.ts';

it.each(
  firstOf([
    ['old', false],
    ['new', false],
    ['old', true],
  ]),
)(
  'a merge that keeps the %s name ends the manual on of the replaced plug alone (first attempt fails: %s)',
  async (keep, fails) => {
    const { node, clock } = await startSite();
    const plugs: TasmotaPlug[] = [];
    for (const name of ['heater', 'spare']) {
      const client = await connectToBroker(node.endpoints, node.broker(0));
      onTestFinished(() => client.endAsync(true));
      plugs.push(await TasmotaPlug.attach(client, name));
      await eventually(() => node.cli(`device switch ${name} on --for 20m`));
    }
    const repair = fails ? failReplaceEvents() : undefined;
    await node.cli(`device merge heater spare --keep ${keep} --interleave --yes`);
    repair?.();
    await clock.advance(30_000, { stepMs: 1_000 });
    expect(plugs.map(({ toggles }) => toggles)).toEqual([['ON', 'OFF'], ['ON']]);
  },
);

it("switches an automation's replaced plug off before its login is revoked", async () => {
  const { node } = await startSite();
  const attach = async (name: string) => {
    const login = await node.json(`device add ${name} --kind tasmota`);
    const client = await connectToBroker({ ...node.endpoints, ...login }, node.broker(0));
    onTestFinished(() => client.endAsync(true));
    return { client, plug: await TasmotaPlug.attach(client, name) };
  };
  const [old, spare] = [await attach('heater'), await attach('spare')];
  await node.cli('pub mesh/v1/home/room/state {"temperature":5}');
  await eventually(() => node.cli('automation add warm --device room --switch heater --when', 'temperature < 10'));
  await eventually(async () => {
    await node.cli('pub mesh/v1/home/room/state {"temperature":5}');
    expect(old.plug.toggles).toEqual(['ON']);
  });
  await node.cli('device merge heater spare --keep old --interleave --yes');
  await eventually(() => expect(old.client.connected).toBe(false));
  expect([old.plug.toggles, spare.client.connected]).toEqual([['ON', 'OFF'], true]);
});
