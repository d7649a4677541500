import { expect, it, onTestFinished } from 'vitest';
import { sendTo } from '../../../../gateway/features/notifications/channels/index.ts';
import { connect } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';
import { describeWithNtfy, startNtfy } from '../../../support/ntfy.ts';

describeWithNtfy('alerts through ntfy', () => {
  it('delivers an alert with a login, and its recovery after an outage of the server', async () => {
    const ntfy = await startNtfy({ user: 'ann', password: 'pä:ss@word/1' });
    const { node, clock } = await startSite();
    const sensor = await connect(node, await node.json('device add freezer'), { keepalive: 0 });
    onTestFinished(() => sensor.endAsync(true));
    const report = (temperature: number) =>
      sensor.publishAsync('mesh/v1/home/freezer/state', JSON.stringify({ temperature }), { qos: 1 });
    await node.cli('site set --public-url https://farm.example');
    await node.cli(`alert contact add owner --format ntfy --webhook ${ntfy.url()}`);
    await node.cli('alert add thaw --for 0s --contact owner --label', 'Kühlraum 🧊', '--when', 'temperature > -15');

    await clock.advance(5_000);
    await report(4);
    await eventually(async () => expect(await ntfy.messages()).toHaveLength(1));
    await ntfy.stop();
    await report(-20);
    await eventually(async () => expect(await node.cli('alert list --json')).toMatch(/ECONNREFUSED/));
    await ntfy.up();
    await eventually(async () => expect(await ntfy.messages()).toHaveLength(2));

    const click = 'https://farm.example/alerts/thaw';
    expect(await ntfy.messages()).toMatchObject([
      { title: 'Alarm: Kühlraum 🧊 (freezer)', priority: 5, click, message: expect.stringContaining('4 °C') },
      { title: 'Over: Kühlraum 🧊 (freezer)', priority: 3, click, message: expect.stringContaining('-20 °C') },
    ]);
    await node.cli(`alert contact add owner --replace --format ntfy --webhook ${ntfy.url().replace('ann', 'bob')}`);
    await expect(node.cli('alert test thaw')).rejects.toThrow('check the login');
  });

  it('links to the local console, and rations reminders over topics and a restart [full]', async () => {
    const ntfy = await startNtfy();
    const { node, clock } = await startSite({ args: ['--listen', '0.0.0.0', '--advertise', '127.0.0.9'] });
    const topics = ['ann', 'bob', 'cat', 'dan'];
    for (const topic of topics)
      await node.cli(`alert contact add ${topic} --format ntfy --webhook ${ntfy.url(topic)}?p=2`);
    await node.cli(`alert contact add program --format json --webhook ${ntfy.url('program')}`);
    const contacts = [...topics, 'program'].map((name) => `--contact ${name}`).join(' ');
    await node.cli(`alert add thaw --for 0s --repeat 10s ${contacts} --when`, 'temperature > -15');
    await clock.advance(5_000);
    await node.cli('pub mesh/v1/home/freezer/state {"temperature":4}');
    const remindersAfter = async (count: number): Promise<number> => {
      while ((await ntfy.messages('program')).length <= count) await clock.advance(10_000);
      const all = await Promise.all(topics.map((topic) => ntfy.messages(topic)));
      return all.flat().filter(({ title }) => title?.startsWith('Reminder')).length;
    };
    expect(await remindersAfter(10)).toBeGreaterThanOrEqual(16);
    const click = `http://127.0.0.9:${new URL(node.endpoints.console).port}/alerts/thaw`;
    expect((await ntfy.messages('ann'))[0]).toMatchObject({ priority: 2, click });
    const page = await fetch(click, { headers: { accept: 'text/html' } });
    expect(await page.text()).toContain('/login?next=%2Falerts%2Fthaw');
    await node.interrupt();
    await node.up();
    // Twenty go at once, and one per topic after the restart. A fresh budget would allow twenty more.
    expect(await remindersAfter(20)).toBeLessThan(30);
    await node.cli('pub mesh/v1/home/pantry/state {"temperature":4}');
    await eventually(async () => expect(JSON.stringify(await ntfy.messages('ann'))).toContain('Alarm: thaw (pantry)'));
  });

  it("takes a valid priority from the URL, and otherwise from the notification's kind", async () => {
    const ntfy = await startNtfy();
    const facts = {
      id: '1',
      site: 'home',
      rule: 'a',
      device: 'b',
      when: 'silent',
      summary: 'c',
      atMs: 0,
      sinceMs: 0,
      facts: { kind: 'silent' },
    };
    for (const [query, kind, priority] of [
      ['', { severity: 'warning' }, 3],
      ['', { isRoutine: true }, 4],
      ['', { isPast: true }, 4],
      ['priority=5', { severity: 'info' }, 5],
      ['prio=high', {}, 4],
      ['x-priority=MIN', {}, 1],
      ['tags=x&Priority=2', {}, 2],
      ['p=urgent', { state: 'resolved' }, 5],
      ['priority=', {}, 5],
      ['priority=loud', {}, 5],
    ] as const) {
      const to = { channel: 'webhook', format: 'ntfy', url: `${ntfy.url()}?${query}` } as const;
      await sendTo(to, { ...facts, devices: [], count: 1, state: 'firing', ...kind }, new AbortController().signal);
      expect((await ntfy.messages()).at(-1)?.priority, query).toBe(priority);
    }
  });

  it('shortens a long text, which the server would refuse', async () => {
    const ntfy = await startNtfy();
    const [name, summary] = ['冷'.repeat(100), '冷'.repeat(5_000)];
    const facts = { id: '1', site: 'home', when: 'silent', atMs: 0, sinceMs: 0, devices: [], count: 1 };
    await sendTo(
      { channel: 'webhook', format: 'ntfy', url: ntfy.url() },
      { ...facts, state: 'firing', rule: name, device: name, summary, facts: { kind: 'notice' } },
      new AbortController().signal,
    );
    expect(await ntfy.messages()).toMatchObject([
      { title: `Alarm: ${name} (${name})`, message: expect.stringMatching(/^冷{1000,}…$/) },
    ]);
  });
});
