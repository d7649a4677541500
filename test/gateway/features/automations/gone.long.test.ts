import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { SwitchRequest } from '../../../../core/protocol/automations/automations.ts';
import { sitePi } from '../../../firmware-shim/setup/site-pi.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { Site } from './site.ts';

describe('a switch that has gone', () => {
  let site: Site;
  const offer = (outputs?: string[]) => site.update('pi', { metrics: { water: 1 }, meta: { outputs } as never });
  const valve = (request: SwitchRequest) =>
    site.settle(site.service.switch('pi', { ...request, output: 'valve' }, 'ada'));
  const listed = () => site.service.outputs('pi').map((view) => view.switch);
  beforeEach(async () => {
    site = await Site.start();
    offer(['fan', 'valve']);
  });
  afterEach(() => site.stop());

  it.each([
    ['auto', ['fan']],
    ['off', ['fan']],
    ['auto', undefined],
    ['off', undefined],
  ] as const)('loses its override and its fault with %s, on a device with the outputs %j', async (state, outputs) => {
    await valve({ state: 'on', forMs: 3_600_000 });
    offer(outputs && [...outputs]);
    await site.pass(90_000);
    expect(site.service.problems()).toHaveLength(1);
    expect(listed()).toContain('pi:valve');
    expect(await valve({ state })).toMatchObject({ state: 'off', problem: undefined });
    await site.pass(30_000);
    expect(site.service.problems()).toEqual([]);
    expect(listed()).not.toContain('pi:valve');
    offer(['valve']);
    await site.pass(90_000);
    expect(site.service.outputs('pi')).toMatchObject([{ state: 'off' }]);
  });

  it('is listed once, and can be held off but not on, while it has an automation', async () => {
    await site.add({ switch: 'pi:valve' });
    expect(listed()).toEqual(['pi:fan', 'pi:valve']);
    offer(['fan']);
    expect(listed()).toEqual(['pi:fan', 'pi:valve']);
    await expect(valve({ state: 'on' })).rejects.toThrow('has no output "valve"');
    expect(await valve({ state: 'off' })).toHaveProperty('overrideUntilMs');
    expect(await valve({ state: 'auto' })).not.toHaveProperty('overrideUntilMs');
  });

  it('is refused if nothing holds it', async () => {
    offer(['fan']);
    await expect(valve({ state: 'off' })).rejects.toThrow('has no output "valve"');
    offer();
    expect((await valve({ state: 'off' })).problem).toContain('valve');
  });
});

it("ends the overrides of a real shim's removed outputs", async () => {
  const node = await TestNode.start();
  onTestFinished(() => node.destroy());
  const outputs = { fan: { line: 17 }, valve: { line: 18 } };
  const pi = await sitePi(node, 'pi', { gpio: { outputs } });
  onTestFinished(() => pi.destroy());
  for (const name of ['fan', 'valve']) await eventually(() => node.cli(`device switch pi:${name} on --for 1h`));
  for (const [name, left] of [
    ['valve', { fan: outputs.fan }],
    ['fan', {}],
  ] as const) {
    await pi.stop();
    await pi.start({ gpio: { outputs: left } });
    expect(await node.cli(`device switch pi:${name} off`)).toContain(`pi:${name} is off`);
  }
});
