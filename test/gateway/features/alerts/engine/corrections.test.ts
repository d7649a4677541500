import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Site } from '../site.ts';

const S = 1_000;
const [ONE, TWO, THREE] = ['gateway-1', 'gateway-2', 'gateway-3'];
let site: Site;

beforeEach(async () => {
  site = await Site.start([ONE, TWO, THREE]);
  await site.add({ when: 'temperature > -15', repeatMs: 300 * S });
  await site.pass(S);
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

async function report(via: string, temperature: number, thenMs: number): Promise<void> {
  site.send('freezer', { temperature }, { via });
  await site.pass(thenMs);
}

function cutOff(...names: string[]): void {
  site.isPartitioned = true;
  for (const name of names) site.cutOff.add(name);
}

async function heal(): Promise<void> {
  site.isPartitioned = false;
  site.cutOff.clear();
  await site.pass(20 * S);
}

it('repeats a recovery that a reminder from a cut-off gateway has followed', async () => {
  await report(ONE, 0, 5 * S);
  cutOff(TWO);
  await site.pass(15 * S);
  for (let minute = 0; minute < 6; minute++) await report(ONE, -20, 60 * S);
  expect(site.states).toEqual(['firing', 'resolved', 'firing']);
  await heal();
  expect(site.states).toEqual(['firing', 'resolved', 'firing', 'resolved']);
});

it('does not end a newer alarm of a third gateway with a repeated recovery', async () => {
  cutOff(TWO, THREE);
  await report(TWO, 0, 0);
  await report(ONE, 0, 15 * S);
  await report(TWO, -20, 20 * S);
  await report(THREE, 5, 10 * S);
  site.cutOff.delete(TWO);
  await site.pass(12 * S);
  const { length } = site.sent;
  await heal();
  expect(site.sent.slice(length)).toMatchObject([{ state: 'firing', value: 5 }]);
  expect((await site.service.view()).active).toMatchObject([{ device: 'freezer', state: 'firing', value: 5 }]);
});

it('repeats a recovery that an alarm from its own interrupted merge has followed', async () => {
  site.withoutBroker.add(ONE).add(TWO);
  cutOff(TWO);
  await site.pass(15 * S);
  await report(TWO, 0, 5 * S);
  const transaction = site.group.transaction.bind(site.group);
  const spy = vi.spyOn(site.group, 'transaction').mockImplementation((...given) => {
    if (JSON.stringify(given[0]).includes('mergedBy')) cutOff(TWO);
    return transaction(...given);
  });
  await heal();
  spy.mockRestore();
  site.withoutBroker.delete(TWO);
  await report(TWO, -20, 60 * S);
  site.withoutBroker.clear();
  await site.pass(60 * S);
  expect(site.states).toEqual(['firing', 'resolved', 'firing']);
  await heal();
  expect(site.states).toEqual(['firing', 'resolved', 'firing', 'resolved']);
});

it("repeats a third gateway's recovery that an alarm from an earlier merge has followed", async () => {
  site.withoutBroker.add(ONE).add(TWO);
  cutOff(TWO);
  await site.pass(15 * S);
  await report(TWO, 0, 5 * S);
  await heal();
  cutOff(TWO);
  site.withoutBroker.delete(ONE);
  await site.pass(60 * S);
  cutOff(THREE);
  await site.pass(15 * S);
  await report(THREE, -20, 20 * S);
  site.withoutBroker.clear();
  await site.pass(60 * S);
  site.cutOff.delete(TWO);
  await site.pass(12 * S);
  expect(site.states).toEqual(['firing', 'resolved', 'firing']);
  await heal();
  expect(site.states).toEqual(['firing', 'resolved', 'firing', 'resolved']);
});

it("repeats a third gateway's recovery that an alarm has followed after two interrupted merges", async () => {
  site.withoutBroker.add(ONE).add(TWO);
  cutOff(TWO);
  await site.pass(15 * S);
  await report(TWO, 0, 5 * S);
  const transaction = site.group.transaction.bind(site.group);
  for (const last of ['firedAtMs', 'mergedBy']) {
    const spy = vi.spyOn(site.group, 'transaction').mockImplementation((...given) => {
      if (JSON.stringify(given[0]).includes(last)) cutOff(TWO);
      return transaction(...given);
    });
    await heal();
    spy.mockRestore();
  }
  site.withoutBroker.delete(ONE);
  await site.pass(60 * S);
  cutOff(THREE);
  await site.pass(15 * S);
  await report(THREE, -20, 20 * S);
  site.withoutBroker.clear();
  await site.pass(120 * S);
  site.cutOff.delete(TWO);
  await site.pass(12 * S);
  expect(site.states).toEqual(['firing', 'resolved', 'firing']);
  await heal();
  expect(site.states).toEqual(['firing', 'resolved', 'firing', 'resolved']);
});
