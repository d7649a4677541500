import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';

it('keeps a reading that another gateway took just before the rename', async () => {
  const { node, clock } = await startSite({ nodes: 2 });
  const devices = ['a', 'b', 'c', 'd', 'e', 'f'];
  const publish = (device: string, temperature: number) =>
    node.cli(`pub mesh/v1/home/${device}/state`, JSON.stringify({ temperature }));
  for (const device of devices) await publish(device, 1);
  for (const device of devices) {
    await clock.advance(5_000);
    await publish(device, 2);
    await clock.advance(300);
    await node.cli(`device rename ${device} ${device}-new --yes`);
  }
  for (const device of devices)
    await eventually(async () =>
      expect((await node.json(`device show ${device}-new`)).metrics).toEqual({ temperature: 2 }),
    );
});
