import { expect, it } from 'vitest';
import { schemasLike } from '../../../../core/device/definition/index.ts';
import { SettingsFile } from '../../../../core/device/uplink/index.ts';

it('gives the reason for a refusal in plain words', async () => {
  const defaults = { litres: 1, hours: [6], limits: { low: 1 } };
  const settings = SettingsFile.inMemory({ schemas: schemasLike(defaults), defaults, accept() {} });
  expect(await settings.apply({ litres: 'many', hours: ['six'], limits: { low: true } })).toEqual([
    { setting: 'litres', reason: 'expected number, received string' },
    { setting: 'hours', reason: expect.stringMatching(/^0: (expected number|must be like)/) },
    { setting: 'limits', reason: 'low: expected number, received boolean' },
  ]);
});
