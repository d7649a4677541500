import { afterEach, beforeEach, expect, it } from 'vitest';
import { newNtfyTopic } from '../../../../../core/protocol/webhooks/index.ts';
import { WebhookReceiver } from '../../../../support/webhook.ts';
import { Site } from '../site.ts';

const S = 1_000;
const MINUTE = 60 * S;
const WARM = 'temperature > -15';
let site: Site;
let ntfy: WebhookReceiver;

const vaults = (length: number): string[] => Array.from({ length }, (_, at) => `vault-${at}`);

/** Gives a user their own contact, and returns a function that lists its messages as `title | text`. */
async function phoneOf(username: string, pattern?: string, role: 'staff' | 'operator' = 'staff') {
  const topic = newNtfyTopic();
  site.accounts.users.set(username, { scope: pattern ? { devices: [pattern], locations: [] } : undefined });
  await site.settle(site.service.setup.setOwn({ service: 'ntfy', topic }, { username, role }));
  return () =>
    ntfy.requests
      .filter(({ path }) => path.includes(topic))
      .map(({ headers, body }) => `${headers['title']} | ${body}`);
}

/** Waits for real HTTP requests, with next to no virtual time passing. */
async function deliver(): Promise<void> {
  while (site.service.engine.mirror.queue.size > 0) await site.pass(0.01);
}

async function report(temperature: number, devices: string[], thenMs = 2 * S): Promise<void> {
  for (const device of devices) site.send(device, { temperature });
  await site.pass(thenMs);
  await deliver();
}

beforeEach(async () => {
  [site, ntfy] = [await Site.start(['gateway-1']), await WebhookReceiver.start()];
  await site.settle(site.service.setup.setServices({ ntfy: new URL(ntfy.url).origin, allowsStaff: true }, 'ada'));
});

afterEach(async () => {
  await Promise.all([site.stop(), ntfy.stop()]);
  expect(site.errors).toEqual([]);
});

it("gives no all-clear while another of the user's devices in a group is firing", async () => {
  const [xia, yan] = [await phoneOf('xia', 'xia-*'), await phoneOf('yan', 'yan-*')];
  await site.add({ when: WARM, contacts: ['xia', 'yan'] });
  await report(0, ['xia-1', 'xia-2', 'yan-1', ...vaults(10)]);
  await report(-20, ['xia-1', 'yan-1'], 65 * S);
  expect(xia().at(-1)).toBe('Partly over: rule | xia-1: the alert is over; 1 still firing');
  expect(yan().at(-1)).toBe('Over: rule | yan-1: the alert is over');
});

it('reports a past alarm of a device that its group does not name', async () => {
  const xia = await phoneOf('xia', 'xia-*');
  await site.add({ when: WARM, contacts: ['xia'] });
  site.clock.setWallMs(site.clock.wallMs() + 120 * MINUTE);
  await site.pass(S);
  for (const device of ['xia-1', ...vaults(30)])
    for (const [at, temperature] of [-20, -3, -20].entries())
      site.send(device, { temperature }, { waitedMs: (3 - at) * 10 * MINUTE });
  await report(0, [], 10 * S);
  expect(xia()).toEqual([expect.stringMatching(/^During an outage: rule \| xia-1: .* during an outage/)]);
});

it("names the user's device in a group of any size", async () => {
  const xia = await phoneOf('xia', 'xia-*');
  await site.add({ when: WARM, contacts: ['xia'] });
  await report(0, [...vaults(1_500), 'xia-1']);
  await report(-20, [...vaults(1_500), 'xia-1']);
  expect(xia()).toEqual([expect.stringContaining('xia-1: Temp'), 'Over: rule | xia-1: the alert is over']);
});

it('reports an alarm that follows a group, and keeps no names once it is delivered', async () => {
  const [all, xia] = [await phoneOf('all'), await phoneOf('xia', 'xia-*')];
  await site.add({ when: WARM, contacts: ['all', 'xia'] });
  await report(0, vaults(30));
  await report(0, ['xia-1'], 50 * S);
  expect([all().length, xia().length, site.sent.length]).toEqual([2, 1, 2]);
  const events = [...site.service.engine.mirror.events.values()].filter(
    ({ notification }) => notification.rule === 'rule',
  );
  expect(events.map(({ unnamed }) => unnamed)).toEqual([undefined, undefined]);
});

it('follows a device that is renamed while its notification waits', async () => {
  const xia = await phoneOf('xia', 'xia-*');
  await phoneOf('ada', undefined, 'operator');
  await site.add({ when: WARM, contacts: ['ada', 'xia'] });
  site.accounts.isComplete = false;
  site.send('shed', { temperature: 0 });
  await site.pass(2 * S);
  const move = { kind: 'rename', from: 'shed', to: 'xia-1', names: [['shed', 'xia-1']] };
  site.edits = [{ ...move, atMs: site.clock.wallMs() } as never];
  site.accounts.isComplete = true;
  await report(0, [], 10 * S);
  expect(xia()).toEqual([expect.stringMatching(/^Alarm: rule \| xia-1: temperature/i)]);
});

it('reports a long silence without naming a hidden device', async () => {
  const xia = await phoneOf('xia', 'xia-*');
  await site.add({ when: WARM, contacts: ['xia'] });
  await site.settle(site.service.silence('rule', { forMs: 1_440 * MINUTE, device: 'vault-1' }, 'ben', undefined, true));
  await report(0, []);
  expect(xia()).toEqual([expect.stringMatching(/\| An alarm was silenced for a long time. Tell an operator.$/)]);
});

it("makes the next phone the site's contact if the first one's operator is removed", async () => {
  for (const name of ['abe', 'bea']) await phoneOf(name, undefined, 'operator');
  site.accounts.records.set('abe', { isRemoved: true });
  expect(
    site.service.contacts.list({ username: 'ada', role: 'operator' }).filter(({ isDefault }) => isDefault),
  ).toMatchObject([{ name: 'bea' }]);
});
