import { expect, it } from 'vitest';
import { kindSetup } from '../../../gateway/admin/device-kinds.ts';

it.for([true, false])('turns on TLS and key pinning in Tasmota only if the site requires TLS: %s', (isTls) => {
  const { settings } = kindSetup('tasmota', { host: 'hub', port: 1883, username: 'plug', password: 'secret', isTls });
  expect(settings.endsWith('; SetOption132 1; SetOption103 1')).toBe(isTls);
});
