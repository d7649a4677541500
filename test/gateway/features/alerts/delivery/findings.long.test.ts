import { expect, it, onTestFinished } from 'vitest';
import { noDataFindings } from '../../../../../gateway/features/alerts/delivery/findings.ts';
import { Site } from '../site.ts';

const MINUTE = 60_000;

it('gives a silent sensor the same subject each time, and sensors that fell silent together one', async () => {
  const site = await Site.start(['gateway-1']);
  onTestFinished(() => site.stop());
  const { mirror, directory } = site.service.engine;
  const subjectsAfter = async (minutes: number, devices: string[]) => {
    for (let minute = 0; minute < minutes; minute++) {
      for (const device of devices) site.send(device, { temperature: 4 });
      await site.pass(MINUTE, 5_000);
    }
    return noDataFindings(mirror, directory, site.clock.wallMs()).map(({ subject }) => subject);
  };
  await site.add({ when: 'temperature > 8' });
  const a = { rule: 'rule', device: 'a', metric: 'temperature' };
  for (const _ of [1, 2]) {
    expect(await subjectsAfter(15, ['a', 'b', 'c', 'd'])).toEqual([]);
    expect(await subjectsAfter(20, ['b', 'c', 'd'])).toEqual([a]);
  }
  const subjects = await subjectsAfter(20, []);
  expect(subjects).toEqual([a, { rule: 'rule', firedAtMs: expect.any(String) }]);
  expect(await subjectsAfter(2, ['b', 'c'])).toEqual(subjects);
});
