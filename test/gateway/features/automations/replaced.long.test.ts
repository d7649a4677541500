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
