import { expect, it } from 'vitest';
import { check, type Model } from './check.ts';
import { Inbox } from './inbox.ts';
import type { Device, Scenario } from './scenario.ts';

/** Fridges 1 to 8 are in a shop, and 9 to 16 have no location. */
const devices = Array.from(
  { length: 16 },
  (_, at) => ({ name: `fridge-${at + 1}`, kind: 'fridge', location: at < 8 ? 'Store 07' : undefined }) as Device,
);
const [ALARM, OVER] = ['Temperature is above 8 °C on 8 devices:\n', '8 devices recovered:\n'];
const SHOP = `${ALARM}Store 07: 8 of 8 too warm`;

it.each<[warm: number[], isTrue: boolean, ...texts: string[]]>([
  [
    [1, 2],
    true,
    'Fridge 1 (Store 07): Temperature is 12 °C, above 8 °C\nFridge 2 (Store 07): Temperature is 12 °C, above 8 °C',
  ],
  [[2, 3, 9], true, `${ALARM}Store 07: 2 of 8 too warm: Fridge 2, Fridge 3\nNo location: 1 of 8 too warm: Fridge 9`],
  [[2, 4], false, `${ALARM}Store 07: 2 of 8 too warm: Fridge 2, Fridge 3`],
  [[2, 3, 5], true, `${ALARM}Store 07: 3 of 8 too warm, including Fridge 2, Fridge 3`],
  [[2, 3], false, `${ALARM}Store 07: 3 of 8 too warm, including Fridge 2, Fridge 3`],
  [[2, 3, 5, 6], false, `${ALARM}Store 07: 3 of 8 too warm, including Fridge 2, Fridge 3`],
  [[], true, SHOP, `${OVER}Store 07: 8 of 8 normal`],
  [[7, 8], true, SHOP, `${OVER}Store 07: 6 of 8 normal, including Fridge 1, Fridge 2`],
  [[8], false, SHOP, `${OVER}Store 07: 6 of 8 normal, including Fridge 1, Fridge 2`],
  [[9, 10], true, 'Temperature is above 8 °C on 2 devices:\nFridge 9, Fridge 10'],
  [[], false, 'No data from 8 devices:\nStore 07: 8 of 8 without data'],
  [
    [],
    true,
    'No data from 8 devices:\nStore 07: 8 of 8 without data',
    '8 devices watched again:\nStore 07: 8 of 8 reporting',
  ],
])('with the fridges %j too warm, the last words are %s: %j', (warm, isTrue, ...texts) => {
  const inbox = new Inbox('owner', devices, devices);
  for (const text of texts) inbox.readText('Cold chain', text, 1);
  const models = new Map(
    devices.map((device, at) => [
      device,
      { isDark: false, valueCel: warm.includes(at + 1) ? 12 : 3, breachMs: 0, outageMs: 0 } as Model,
    ]),
  );
  const scenario = { devices, plugs: [] } as unknown as Scenario;
  expect(check({ scenario, models, alerts: [], switches: new Map(), inboxes: [inbox] }).length === 0).toBe(isTrue);
});
