import { expect, it, onTestFinished } from 'vitest';
import { alertRuleChangeSchema } from '../../../../core/protocol/alerts/alert-rules.ts';
import { Site } from './site.ts';

it("raises one alert if a reading arrives before the leader has ended an edited rule's old one", async () => {
  const site = await Site.start();
  onTestFinished(() => site.stop());
  await site.add({ when: 'temperature > 5' });
  site.send('barn', { temperature: 10 });
  await site.pass(2_000);

  const { mirror, watcher } = site.service.engine;
  const seed = watcher.seed.bind(watcher);
  const oldId = mirror.states.get('rule')?.ruleId;
  watcher.seed = (...given) => {
    expect(mirror.states.get('rule')?.ruleId).toBe(oldId);
    site.send('barn', { temperature: 10 });
    seed(...given);
  };
  await site.settle(site.service.edit('rule', alertRuleChangeSchema.parse({ when: 'any temperature > 5' }), 'ada'));
  await site.pass(5_000);
  expect((await site.settle(site.service.view(undefined, 'metric'))).active).toMatchObject([
    { device: 'barn', metric: 'temperature', state: 'firing' },
  ]);
});
