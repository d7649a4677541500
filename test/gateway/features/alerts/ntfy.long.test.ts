import { expect, it, onTestFinished } from 'vitest';
import { sendTo } from '../../../../gateway/features/alerts/channels/index.ts';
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
      { title: 'Alarm: Kühlraum 🧊 (freezer)', priority: 4, click, message: expect.stringContaining('4 °C') },
      { title: 'Over: Kühlraum 🧊 (freezer)', priority: 3, click, message: expect.stringContaining('-20 °C') },
    ]);
    await node.cli(`alert contact add owner --replace --format ntfy --webhook ${ntfy.url().replace('ann', 'bob')}`);
    await expect(node.cli('alert test thaw')).rejects.toThrow('check the login');
  });

  it('shortens a long text, which the server would refuse', async () => {
    const ntfy = await startNtfy();
    const [name, summary] = ['冷'.repeat(100), '冷'.repeat(5_000)];
    const facts = { id: '1', site: 'home', when: 'silent', atMs: 0, sinceMs: 0, devices: [], count: 1 };
    await sendTo(
      { channel: 'webhook', format: 'ntfy', url: ntfy.url() },
      { ...facts, state: 'firing', rule: name, device: name, summary },
      new AbortController().signal,
    );
    expect(await ntfy.messages()).toMatchObject([
      { title: `Alarm: ${name} (${name})`, message: expect.stringMatching(/^冷{1000,}…$/) },
    ]);
  });
});
