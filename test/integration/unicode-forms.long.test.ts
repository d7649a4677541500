import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node?.destroy());

it.each([
  ['NFC', 'NFD'],
  ['NFD', 'NFC'],
])('finds a metric stored in %s by its name in %s', async (device, form) => {
  const [stored, typed] = ['kälte'.normalize(device), 'kälte'.normalize(form)];
  const publish = (value: number, mode: string) =>
    node.cli(`pub mesh/v1/home/${device}/state`, JSON.stringify({ [stored]: value, mode: mode.normalize(device) }));
  await publish(2.5, 'gut');
  const month = await eventually(async () => {
    const rows = await node.cli(`data export --device ${device} --metric ${typed}`);
    expect(rows).toContain(`${stored},2.5`);
    return /^\d{4}-\d\d/m.exec(rows)![0];
  });
  // A record needs the site's settings, which load just after the start.
  const report = `data report --device ${device} --metric ${typed} --month ${month} --json`;
  expect(await eventually(() => node.cli(report))).toContain('2.5');
  expect(await node.json(`metric set ${device} ${typed} --label Cold`)).toMatchObject({ metric: stored });
  expect(await node.json(`metric add ${device} twice --formula`, `\`${typed}\` * 2`)).toMatchObject({ value: 5 });

  for (const [at, when] of [`${typed} > 8`, `mode == ${'störung'.normalize(form)}`].entries())
    await node.cli(`alert add ${device}-${at} --device ${device} --when`, when);
  await publish(9, 'störung');
  const firing = [0, 1].map((at) => expect.objectContaining({ rule: `${device}-${at}`, state: 'firing' }));
  await eventually(async () => expect((await node.json('alert list')).active).toEqual(expect.arrayContaining(firing)));
});
