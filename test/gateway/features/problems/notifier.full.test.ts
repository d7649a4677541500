import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { recordDamage } from '../../../../core/base/files/index.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';
import { describeWithNtfy, type NtfyMessage, startNtfy } from '../../../support/ntfy.ts';
import { IS_FULL } from '../../../support/tier.ts';

const [MINUTE_MS, DAY_MS, GB] = [60_000, 86_400_000, 1e9];

async function ownedSite(nodes = 1) {
  const ntfy = await startNtfy();
  const site = await startSite({ nodes });
  await site.node.cli(`alert contact add owner --format ntfy --webhook ${ntfy.url()}`);
  await site.node.cli('site set --notify owner');
  await site.clock.advance(5_000);
  const stepMs = nodes === 1 ? 10_000 : 1_000;
  const pass = (minutes: number) => site.clock.advance(minutes * MINUTE_MS, { stepMs });
  let read = 0;
  const unread = async () => (await ntfy.messages()).slice(read);
  /** Lets time pass until the phone has a new message. */
  const next = async (): Promise<NtfyMessage | undefined> => {
    for (let steps = 0; steps < 600_000 / stepMs; steps++) {
      // The ntfy server responds in real time. Advance the test clock by less than the delivery timeout at once, or a request in flight
      // would time out.
      await site.clock.advance(Math.min(stepMs * 5, 9_000), { stepMs });
      const [message] = await unread();
      if (message === undefined) continue;
      read++;
      return message;
    }
    return undefined;
  };
  return { site, node: site.node, ntfy, pass, unread, next, text: async () => (await next())?.message };
}

async function publish(node: TestNode, payload: string, device = 'freezer'): Promise<void> {
  const client = await connect(node, node.endpoints, { keepalive: 0 });
  await client.publishAsync(`mesh/v1/home/${device}/state`, payload, { qos: 1 });
  await client.endAsync(true);
}

async function restart(node: TestNode): Promise<void> {
  await node.interrupt();
  await node.up();
}

describeWithNtfy("the site's contact", () => {
  it('hears of a problem once, across a restart, and of its end', async () => {
    const { node, pass, next, unread } = await ownedSite();
    await expect(node.cli('site set --notify stranger')).rejects.toThrow('There is no contact stranger');
    await expect(node.cli('alert contact remove owner')).rejects.toThrow("hears of the site's problems");
    await publish(node, '{broken');
    expect(await next()).toMatchObject({
      title: 'Lattice at home needs attention',
      message: 'freezer sent readings that could not be recorded.',
      priority: 5,
    });
    await expect(node.cli('status')).rejects.toThrow('Rejected readings');
    await restart(node);
    await publish(node, '{broken again');
    await pass(4);
    await node.cli('dead-letter discard --all');
    expect(await next()).toMatchObject({
      title: 'Lattice at home: a problem is over',
      message: 'Resolved: freezer sent readings that could not be recorded.',
      priority: 3,
    });

    await node.cli('site set --notify nobody');
    await publish(node, '{broken');
    await pass(4);
    expect(await unread()).toEqual([]);
    await node.cli('alert contact remove owner');
  });

  it('hears of a rule without data, unless the rule has told it [full]', async () => {
    const { node, ntfy, pass, text } = await ownedSite();
    await node.cli('alert add own --contact owner --when', 'temperature > -15');
    await node.cli(`alert add staff --format ntfy --webhook ${ntfy.url('staff')} --when`, 'temperature > -15');
    for (let sent = 0; sent < 20; sent++) {
      await publish(node, '{"temperature":-20}');
      await pass(1 / 6);
    }
    expect(await text()).toMatch(/^freezer/);
    expect(await text()).toMatch(/^The alert rule staff has no data from freezer\.[^\n]+$/);
  });

  it("hears of a rule's second dead sensor, and of no end during a silence [full]", async () => {
    const { node, pass, text, unread } = await ownedSite();
    await node.cli('alert add thaw --when', 'temperature > -15');
    for (const device of ['spare', 'freezer']) {
      for (let sent = 0; sent < 12; sent++) {
        await publish(node, '{"temperature":-20}', device);
        await pass(1 / 6);
      }
      expect(await text()).toContain(`no data from ${device}.`);
      await node.cli(`alert silence thaw --device ${device} --for 1h`);
    }
    await pass(4);
    expect(await unread()).toEqual([]);
  });

  it('is warned weeks before the disk is full, and hears when it is', async () => {
    const { site, node, pass, next, text } = await ownedSite();
    await node.cli('site set --retention 1y --yes');
    for (const freeGb of [2.4, 2.3, 2.2, 2.1]) {
      node.disk.fill(freeGb * GB);
      if (freeGb === 2.2) await restart(node);
      await site.clock.advance(DAY_MS, { stepMs: DAY_MS });
      await pass(1);
    }
    expect(await next()).toMatchObject({
      priority: 3,
      message: expect.stringMatching(/^The disk of node-1 will be full in about (19|20) days\./),
    });
    expect(await node.cli('site show')).toMatch(/full in about (19|20) days/);
    node.disk.fill();
    expect(await text()).toMatch(/^The disk of node-1 is full[^\n]+$/);
    node.disk.fill(20 * GB);
    expect(await text()).toMatch(/^Resolved: .* will be full.*\nResolved: .* is full.*$/);
  });

  it('hears of a read-only disk once, also after the state is merged', async () => {
    const { node, text } = await ownedSite();
    node.disk.break('EROFS');
    expect(await text()).toMatch(/^The disk of node-1 is read-only[^\n]+$/);
    node.disk.repair();
    await eventually(async () => expect((await node.json('status')).gateways[0].alerts.alone).toBeUndefined());
    await restart(node);
    expect(await text()).toMatch(/^Resolved: The disk of node-1[^\n]+$/);
  });

  it('hears that the history was removed, after two days without the internet', async () => {
    const { site, node, ntfy, pass, text } = await ownedSite();
    await publish(node, '{"temperature":4}');
    await eventually(async () => expect((await node.json('status')).storePoints).toBe(1));
    await Promise.all([node.interrupt(), ntfy.stop()]);
    rmSync(join(node.dataDir, 'store'), { recursive: true });
    await node.up();
    await pass(4);
    await site.clock.advance(2 * DAY_MS, { stepMs: DAY_MS });
    await pass(2);
    await ntfy.up();
    expect(await text()).toMatch(/^Readings that were recorded are missing from the history\.\nDelayed since /);
    await node.cli('gap ack store');
    expect(await text()).toMatch(/^Resolved: Readings/);
  });

  it('hears nothing of a rolling restart, and of a lost node only from its rule (needs test:full) [full]', async () => {
    const { site, node, ntfy, pass, unread } = await ownedSite(3);
    for (const each of site.nodes) {
      await each.interrupt();
      await pass(2.5);
      await each.up();
      await pass(0.5);
    }
    await node.cli(`alert add nodes --format ntfy --webhook ${ntfy.url()} --when`, 'node down');
    await node.interrupt();
    await pass(8);
    await node.up();
    await pass(4);
    expect((await unread()).map(({ title }) => title?.split(' (')[0])).toEqual(['Alarm: nodes', 'Over: nodes']);
  });

  it("hears of another node's problem once, and of a lost leader without a quorum [full]", async () => {
    const { site, node, text } = await ownedSite(2);
    const second = site.nodes[1] as TestNode;
    await recordDamage(join(second.dataDir, 'gateway-2'), { code: 'DATA_DAMAGED', file: 'x', lost: 'A note.' });
    expect(await text()).toMatch(/^A file on node-2 was damaged[^\n]+$/);
    await site.clock.advance(2_000);
    await node.interrupt();
    expect(await text()).toBe('node-1 is off or cannot be reached.');
    if (!IS_FULL) return;
    await node.up();
    expect(await text()).toBe('Resolved: node-1 is off or cannot be reached.');
  });
});
