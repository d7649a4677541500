import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { Coordinator } from '../../../../gateway/cluster/coordination/index.ts';
import { lockKey } from '../../../../gateway/cluster/transactions/index.ts';
import type { DesiredEvent, Settings } from '../../../../gateway/devices/desired-config/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { RaftSite } from '../../../support/raft-site.ts';
import { openSite, ROOT } from './site.ts';

const DRIVERS = {
  memory: async (): Promise<{ group: Coordinator; stop: () => unknown }> => {
    const store = new MemoryStore(systemClock);
    return { group: new MemoryCoordinator(store), stop: () => store.stop() };
  },
  raft: async (): Promise<{ group: Coordinator; stop: () => unknown }> => {
    const site = await RaftSite.start(1);
    return { group: (await site.leader()).coordinator, stop: () => site.stop() };
  },
};

describe.each(Object.entries(DRIVERS))('the fleet over %s', (_driver, open) => {
  let group: Coordinator;
  let home: Awaited<ReturnType<typeof openSite>>;
  let stops: (() => unknown)[] = [];

  beforeEach(async () => {
    const opened = await open();
    group = opened.group;
    stops = [opened.stop];
    home = await openSite('home', group);
  });
  afterEach(async () => {
    for (const stop of stops.reverse()) await stop();
  });

  const set = (device: string, settings: Settings) => home.fleet.change(ROOT, [{ device, settings }]);

  it("stores a device's desired config with versions, and audits each change", async () => {
    const { fleet } = home;
    expect(await fleet.getDesired('d1')).toBeUndefined();
    expect(await set('d1', { intervalMs: 500, led: { on: true } })).toMatchObject([{ version: 1 }]);
    await fleet.change(ROOT, [{ device: 'd1', settings: { led: { colour: 'red' }, intervalMs: null } }], { by: 'ann' });
    expect(await fleet.getDesired('d1')).toEqual({
      version: 2,
      settings: { led: { on: true, colour: 'red' } },
      changed: { led: { version: 2, atMs: expect.any(Number) } },
    });
    await fleet.change(ROOT, [{ device: 'd1', settings: { led: { on: false } }, isWhole: true }]);
    expect((await fleet.getDesired('d1'))?.settings).toEqual({ led: { on: false } });
    const acts = (await home.acts()).map(({ author, act, details }) => ({ author, act, details }));
    expect(acts.slice(0, 2)).toEqual([
      {
        author: 'root',
        act: 'fleet.desired.set',
        details: {
          changes: [{ site: 'home', device: 'd1', version: 1, settings: { intervalMs: 500, led: { on: true } } }],
        },
      },
      {
        author: 'root',
        act: 'fleet.desired.set',
        details: {
          changes: [{ site: 'home', device: 'd1', version: 2, settings: { led: { colour: 'red' }, intervalMs: null } }],
          by: 'ann',
        },
      },
    ]);
    expect(await home.verdict()).toMatchObject({ ok: true, count: 4 });
  });

  it('changes several devices atomically, and audits nothing for a no-op', async () => {
    const { fleet } = home;
    const both = (n: number) => ['d1', 'd2'].map((device) => ({ device, settings: { n } }));
    expect(await fleet.change(ROOT, both(1))).toMatchObject([{ version: 1 }, { version: 1 }]);
    expect(await fleet.change(ROOT, both(1))).toMatchObject([{ version: 1 }, { version: 1 }]);
    const refuse = (): never => {
      throw new Error('not this one');
    };
    await expect(
      fleet.change(ROOT, [
        { device: 'd1', settings: { n: 2 } },
        { device: 'd2', settings: refuse },
      ]),
    ).rejects.toThrow('not this one');
    expect(await fleet.getDesired('d1')).toMatchObject({ version: 1 });
    expect(await home.acts()).toHaveLength(1);
  });

  it('refuses a change by an unknown author, with an invalid or duplicate name, or too large', async () => {
    const stranger = { name: 'mallory', key: createSigningKey() };
    const rejected = { code: 'COORDINATION_REJECTED' };
    await expect(home.fleet.change(stranger, [{ device: 'd1', settings: { n: 1 } }])).rejects.toMatchObject(rejected);
    await expect(set('a/b', { n: 1 })).rejects.toMatchObject(rejected);
    const one = { device: 'd1', settings: { n: 1 } };
    await expect(home.fleet.change(ROOT, [one, one])).rejects.toMatchObject(rejected);
    await expect(set('d1', { text: 'x'.repeat(70_000) })).rejects.toMatchObject(rejected);
    expect(await home.acts()).toEqual([]);
    expect(await home.fleet.getDesired('d1')).toBeUndefined();
  });

  it('gives each concurrent change its own version', async () => {
    const changes = Array.from({ length: 8 }, (_, n) => set('d1', { n }));
    const versions = (await Promise.all(changes)).map(([made]) => made?.version ?? 0);
    expect(versions.sort((a, b) => a - b)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    expect(await home.verdict()).toMatchObject({ ok: true, count: 9 });
  });

  it('sends watchers the current state and changes', async () => {
    const { fleet } = home;
    await set('d1', { n: 1 });
    const ended = new AbortController();
    const events: DesiredEvent[] = [];
    const watching = fleet.watchDesired(ended.signal, (event) => events.push(event));
    await eventually(() => expect(events).toHaveLength(1));
    await set('d2', { n: 2 });
    await group.put('lattice/fleet/desired/elsewhere/d1', '{"version":1,"settings":{}}');
    await group.delete({ key: 'lattice/fleet/desired/home/d1' });
    await eventually(() => expect(events).toHaveLength(3));
    expect(events).toMatchObject([
      { device: 'd1', desired: { version: 1, settings: { n: 1 } } },
      { device: 'd2', desired: { version: 1, settings: { n: 2 } } },
      { device: 'd1', desired: undefined },
    ]);
    ended.abort();
    await watching;
  });

  it('waits while a multi-site change locks the device', async () => {
    const lock = lockKey('lattice/fleet/desired/home/d1');
    await group.put(lock, 'some transaction');
    const change = set('d1', { n: 1 });
    await new Promise((resolve) => setTimeout(resolve, 150));
    expect(await home.fleet.getDesired('d1')).toBeUndefined();
    await group.delete({ key: lock });
    expect(await change).toMatchObject([{ version: 1 }]);
  });
});
