import { expect, it, onTestFinished, vi } from 'vitest';
import { InboxWriter } from '../../../../gateway/features/alerts/evaluation/inbox-writer.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { firstOf } from '../../../support/tier.ts';
import { WebhookReceiver } from '../../../support/webhook.ts';
import { failReplaceEvents } from '../edits/failing-events.ts';

const OLD = { temperature: 1, humidity: 50, battery: 90 };
const RULES = {
  all: ['temperature > 5'],
  either: ['temperature > 5 or humidity > 90'],
  located: ['temperature > 5', '--location', 'Kitchen'],
  pattern: ['temperature > 5', '--device', 'freezer*'],
  humid: ['humidity > 90'],
  battery: ['battery low'],
  elsewhere: ['temperature > 5', '--device', 'freezer-2'],
};
const ON_TEMPERATURE = ['all', 'either', 'located', 'pattern'];

/** A site whose sensor `freezer` is about to be replaced by `next`. Every rule also has a healthy sensor. */
async function siteWithRules(count = 1) {
  const { node, nodes, clock } = await startSite({ nodes: count });
  const pass = async (minutes: number, readings: Record<string, object>) => {
    for (let minute = 0; minute < minutes; minute++) {
      for (const [device, values] of Object.entries({ 'freezer-2': OLD, ...readings }))
        await node.cli(`pub mesh/v1/home/${device}/state ${JSON.stringify(values)}`);
      await clock.advance(60_000, { stepMs: 2_000 });
    }
  };
  await pass(1, { freezer: OLD });
  for (const device of ['freezer', 'freezer-2']) await node.cli(`device set ${device} --location Kitchen`);
  for (const [name, args] of Object.entries(RULES)) await node.cli(`alert add ${name} --when`, ...args);
  const firing = async () => {
    const { active } = await node.json('alert list');
    return active.map(({ rule, device, state }: Record<string, string>) => `${rule} ${device} ${state}`).sort();
  };
  return { node, nodes, clock, pass, firing };
}

it.each(
  firstOf([
    ['old', 'freezer'],
    ['new', 'next'],
  ]),
)('reports the rules that lose a metric in a merge that keeps the %s name, until it is back', async (keep, name) => {
  const { node, pass, firing } = await siteWithRules();
  const next = { probe: 1, humidity: 50 };
  await pass(1, { next });
  await node.cli(`device merge freezer next --keep ${keep} --yes`);
  await pass(2, { next });
  const expected = ON_TEMPERATURE.map((rule) => `${rule} ${name} firing`);
  expect(await firing()).toEqual(expected);
  expect(await node.cli('alert history')).toContain('the new sensor does not report temperature.');
  await node.cli('alert ack all');
  await node.cli('alert edit pattern --when temperature>6');
  await pass(1, { next });
  await node.interrupt();
  await node.up();
  await pass(2, { next });
  expect(await firing()).toEqual(expected.slice(1));
  await node.cli(`metric add ${name} temperature --formula probe`);
  await pass(3, { next });
  expect(await firing()).toEqual([]);
});

it.each(['old', 'new'])(
  'goes on reporting when a second replacement lacks the metric too (%s name) [full]',
  async (keep) => {
    const { node, pass, firing } = await siteWithRules();
    let name = 'freezer';
    for (const successor of ['second', 'third']) {
      const readings = { [successor]: { probe: 1, humidity: 50 } };
      await pass(1, readings);
      await node.cli(`device merge ${name} ${successor} --keep ${keep} --yes`);
      if (keep === 'new') name = successor;
      await pass(2, readings);
      expect(await firing()).toEqual(ON_TEMPERATURE.map((rule) => `${rule} ${name} firing`));
    }
    await pass(1, { fourth: { temperature: 1 } });
    await node.cli(`device merge ${name} fourth --keep ${keep} --yes`);
    if (keep === 'new') name = 'fourth';
    await pass(3, { fourth: { temperature: 1 } });
    expect(await firing()).toEqual([`either ${name} firing`, `humid ${name} firing`]);
  },
);

it.each([
  ['old', 'freezer'],
  ['new', 'next'],
])(
  'reports a formula that has lost its input, and later the silence of the new sensor (%s name) [full]',
  async (keep, name) => {
    const { node, pass, firing } = await siteWithRules();
    await node.cli('metric add freezer margin --formula 5-temperature');
    await node.cli('alert add margin --when margin==0');
    await pass(1, { freezer: OLD });
    await pass(1, { next: { humidity: 50 } });
    await node.cli(`device merge freezer next --keep ${keep} --yes`);
    await pass(6, { next: { humidity: 50 } });
    expect(await firing()).toContain(`margin ${name} firing`);
    const either = async () => (await firing()).filter((line: string) => line.startsWith('either'));
    expect(await either()).toHaveLength(1);
    await pass(8, {});
    expect(await either()).toHaveLength(2);
  },
);

it('reports a successor that has never reported, until it is removed [full]', async () => {
  const { node, pass, firing } = await siteWithRules();
  await node.cli('device add next');
  await node.cli('device merge freezer next --keep old --yes');
  await pass(2, {});
  expect(await firing()).toEqual([...ON_TEMPERATURE, 'humid'].map((rule) => `${rule} freezer firing`).sort());
  await node.cli('device remove freezer --yes');
  await pass(2, {});
  expect(await firing()).toEqual([]);
});

it("reports nothing for a sensor without a battery, which gets the old one's formulas with its next reading [full]", async () => {
  const { node, pass } = await siteWithRules();
  await node.cli('metric add freezer margin --formula 5-temperature');
  await node.cli('alert add margin --when margin<0');
  await pass(1, { freezer: OLD });
  await pass(1, { next: { temperature: 1, humidity: 50 } });
  await node.cli('device merge freezer next --keep old --yes');
  await pass(2, {});
  expect(await node.cli('alert history')).not.toContain('new sensor');
});

it.each(
  firstOf([
    ['old', 'freezer', 1],
    ['new', 'next', 1],
    ['old', 'freezer', 3],
  ]),
)(
  'reports a lost metric although the node stops during the merge (%s name, %s, %i nodes)',
  async (keep, name, count) => {
    const { node, nodes, pass, firing } = await siteWithRules(count);
    const next = { probe: 1, humidity: 50 };
    await pass(1, { next });
    const [merging, repair] = [nodes.at(-1)!, failReplaceEvents()];
    await merging.cli(`device merge freezer next --keep ${keep} --yes`);
    await merging.interrupt();
    repair();
    if (merging === node) await node.up();
    await pass(3, { next });
    expect(await firing()).toEqual(ON_TEMPERATURE.map((rule) => `${rule} ${name} firing`));
  },
);

it('commits the alerts of a move and of a rule edit with that change, not from a queue in memory', async () => {
  const { node, pass, firing } = await siteWithRules();
  const next = { probe: 1, humidity: 50 };
  await pass(1, { next });
  const queue = vi.spyOn(InboxWriter.prototype, 'add').mockReturnValue(false);
  onTestFinished(() => queue.mockRestore());
  await node.cli('device merge freezer next --yes');
  for (const limit of [6, 7]) await node.cli(`alert edit pattern --when temperature>${limit}`);
  await node.cli('device set freezer-2 --location Shed');
  await pass(2, { next });
  expect(await firing()).toEqual(
    [...ON_TEMPERATURE.map((rule) => `${rule} next firing`), 'located freezer-2 firing'].sort(),
  );
});

it("reports a successor whose own location takes it out of the old sensor's rule, until it is moved there [full]", async () => {
  const { node, pass, firing } = await siteWithRules();
  await pass(1, { next: OLD });
  await node.cli('device set next --location Workshop');
  await node.cli('device merge freezer next --yes');
  await pass(2, { next: OLD });
  expect(await firing()).toEqual(['located next firing']);
  await node.cli('alert edit located --when temperature>6');
  await pass(2, { next: OLD });
  expect(await firing()).toEqual(['located next firing']);
  await pass(1, { third: OLD });
  await node.cli('device merge next third --keep old --yes');
  await pass(2, { third: OLD });
  expect(await firing()).toEqual(['located next firing']);
  await node.cli('device set next --location Kitchen');
  await pass(2, { third: OLD });
  expect(await firing()).toEqual([]);
});

it('reports a lost metric on a disk that fills before the rules have followed, until a rule selects other devices [full]', async () => {
  const { node, clock, pass, firing } = await siteWithRules();
  const next = { probe: 1, humidity: 50 };
  await pass(1, { next });
  const repair = failReplaceEvents();
  await node.cli('device merge freezer next --yes');
  node.disk.fill();
  repair();
  await clock.advance(150_000, { stepMs: 1_000 });
  const expected = ON_TEMPERATURE.map((rule) => `${rule} next firing`);
  expect(await firing()).toEqual(expect.arrayContaining(expected));
  node.disk.repair();
  await clock.advance(30_000, { stepMs: 1_000 });
  await pass(1, { next });
  await node.cli('alert edit located --location Shed --when temperature>7');
  await node.cli('alert edit pattern --when temperature>7');
  await pass(2, { next });
  expect(await firing()).toEqual(expected.filter((line) => !line.startsWith('located')));
});

it('reports a metric that was lost while the sensor was in another location, and not a move that no longer matters [full]', async () => {
  const { node, pass, firing } = await siteWithRules();
  const located = async () => (await firing()).filter((line: string) => line.startsWith('located'));
  await node.cli('alert add located-either --location Kitchen --when', 'temperature > 5 or humidity > 90');
  await node.cli('alert add located-edited --location Kitchen --when temperature>5');
  await node.cli('device set freezer --location Shed');
  await pass(2, { freezer: OLD });
  expect(await located()).toHaveLength(3);
  await node.cli('alert edit located-edited --when co2>1000');
  await pass(1, { next: { humidity: 50 } });
  await node.cli('device merge freezer next --keep old --yes');
  await node.cli('device set freezer --location Kitchen');
  await pass(2, { next: { humidity: 50 } });
  expect(await located()).toEqual(['located freezer firing', 'located-either freezer firing']);
  await pass(2, { next: OLD });
  expect(await located()).toEqual([]);
});

it.each(
  firstOf([
    ['old', 'freezer', ['bench', 'plain']],
    ['new', 'next', ['once', 'plain']],
  ]),
)('keeps silences through a merge that keeps the %s name [full]', async (keep, name, loud) => {
  const { node, clock } = await startSite({ at: '2054-01-10T02:00Z' });
  const phone = await WebhookReceiver.start();
  onTestFinished(() => phone.stop());
  const report = async (device: string, temperature: number) => {
    await node.cli(`pub mesh/v1/home/${device}/state {"temperature":${temperature}}`);
    await clock.advance(60_000, { stepMs: 2_000 });
  };
  const notified = () => phone.notifications.map(({ rule }) => rule).sort();
  const silences = {
    bench: ['next --for 10m'],
    both: ['freezer --between 02:00-02:15', 'next --between 02:00-02:15'],
    daily: ['freezer --between 02:00-02:15'],
    early: ['next --between 02:00-02:15'],
    once: ['freezer --for 10m'],
    pattern: ['freez* --between 02:00-02:15'],
    plain: [],
  };
  await node.cli('site set --time-zone UTC --yes');
  for (const device of ['freezer', 'next']) await report(device, 1);
  for (const [rule, all] of Object.entries(silences)) {
    await node.cli(`alert add ${rule} --when temperature>5 --webhook ${phone.url}`);
    for (const each of all) await node.cli(`alert silence ${rule} --device ${each}`);
  }
  await report('next', 1);
  await node.cli(`device merge freezer next --keep ${keep} --yes`);
  for (const temperature of [1, 9, 9]) await report('next', temperature);
  expect(notified()).toEqual(loud);
  const { rules } = await node.json('alert list');
  expect(rules[1]).toMatchObject({ name: 'both', recurringSilences: [{ device: name }] });
  while (clock.wallMs() < Date.parse('2054-01-10T02:17Z')) await report('next', 9);
  expect(notified()).toEqual(Object.keys(silences));
  const record = await node.json(`data report --device ${name} --month 2054-01`);
  const texts: string[] = record.rules.entries.map(({ text }: { text: string }) => text);
  expect(texts.filter((text) => text.includes('“daily”') && text.includes('silence'))).toEqual([
    '“daily” is silenced 02:00-02:15 daily',
  ]);
});
