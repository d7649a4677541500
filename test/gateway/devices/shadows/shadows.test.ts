import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { PartedSite } from './parted-site.ts';

/* All tests share one site, and each uses its own device. */
let site: PartedSite;
beforeAll(async () => {
  site = await PartedSite.start();
});
afterAll(() => site?.stop());

const GATEWAYS = ['gateway-1', 'gateway-2', 'gateway-3'];
const desire = (gateway: string, device: string, desired: Record<string, never> | object, version?: number) =>
  site
    .shadows(gateway)
    .desire(
      'home',
      device,
      { state: { desired: desired as never }, ...(version === undefined ? {} : { version }) },
      gateway,
    );
const everywhere = (device: string, expected: object) =>
  eventually(() => {
    for (const gateway of GATEWAYS) expect(site.shadows(gateway).get('home', device), gateway).toMatchObject(expected);
  });
const say = (device: string, kind: string, message: object | string, gateway = 'gateway-1') =>
  site
    .of(gateway)
    .service.requests.take(
      `mesh/v1/home/${device}/${kind}`,
      Buffer.from(typeof message === 'string' ? message : JSON.stringify(message)),
    );
const answers = (device: string, kind: string) =>
  site.told.filter((each) => each.device === device && each.kind === kind).map(({ message }) => message);

test('desired state is committed, served by every gateway and sent to the device until it reports it', async () => {
  expect(site.shadows('gateway-2').get('home', 'lamp')).toBeUndefined();
  const made = await desire('gateway-2', 'lamp', { on: true, colour: { r: 1, g: 2 } });
  expect(made).toMatchObject({ version: 1, state: { desired: { on: true, colour: { r: 1, g: 2 } } } });
  await everywhere('lamp', { state: made.state });
  await eventually(() =>
    expect(answers('lamp', 'shadow/update/delta')).toMatchObject([
      {
        version: 1,
        state: { on: true, colour: { r: 1, g: 2 } },
        metadata: { colour: { r: { timestamp: expect.any(Number) } } },
      },
    ]),
  );
  await say('lamp', 'shadow/update', { state: { reported: { on: true, colour: { r: 1, g: 0 } } }, clientToken: 'x' });
  expect(answers('lamp', 'shadow/update/accepted')).toMatchObject([
    { state: { reported: { on: true } }, metadata: { reported: { on: {} } }, clientToken: 'x', version: 1 },
  ]);
  await everywhere('lamp', { state: { delta: { colour: { g: 2 } } } });
  await eventually(() =>
    expect(answers('lamp', 'shadow/update/delta').at(-1)).toHaveProperty('state', { colour: { g: 2 } }),
  );
  await say('lamp', 'shadow/update', { state: { reported: { colour: { g: 2 } } } });
  await eventually(() => expect(site.shadows('gateway-3').get('home', 'lamp')?.state.delta).toBeUndefined());
  expect(answers('lamp', 'shadow/update/delta')).toHaveLength(2);
});

test('a device of another site waits for that site, and one of an unknown site is refused', async () => {
  const waits = await site.shadows('gateway-2').desire('south', 'lamp', { state: { desired: { on: true } } }, 'ann');
  expect(waits).toMatchObject({ version: 0, waiting: ['on'], state: { desired: { on: true } } });
  await eventually(() => expect(site.shadows('gateway-3').get('south', 'lamp')?.waiting).toEqual(['on']));
  await expect(
    site.shadows('gateway-2').desire('nowhere', 'lamp', { state: { desired: { on: true } } }, 'ann'),
  ).rejects.toMatchObject({ code: 'SHADOW_INVALID' });
});

test('unrecognised data written by another gateway version is skipped', async () => {
  await desire('gateway-1', 'valve', { open: 1 });
  const { shared } = site.of('gateway-1');
  for (const [setting, value] of Object.entries({ a: null, b: 'text', c: { value: 1 } })) {
    shared.write({ collection: 'shadow', key: 'home/valve', leaf: `~waiting\u001f${setting}` }, value);
  }
  expect(site.shadows('gateway-1').get('home', 'valve')).toMatchObject({ version: 1, state: { desired: { open: 1 } } });
  expect(site.shadows('gateway-1').get('home', 'valve')?.conflicts).toBeUndefined();
});

test('a wrong version changes nothing', async () => {
  await desire('gateway-1', 'fan', { speed: 1 });
  await expect(desire('gateway-3', 'fan', { speed: 2 }, 0)).rejects.toMatchObject({ code: 'SHADOW_VERSION' });
  expect(await desire('gateway-3', 'fan', { speed: 2 }, 1)).toMatchObject({ version: 2 });
  await say('fan', 'shadow/set', { state: { desired: { speed: 3 } }, version: 1, clientToken: 'mine' });
  await eventually(() =>
    expect(answers('fan', 'shadow/set/rejected')).toMatchObject([{ code: 409, clientToken: 'mine' }]),
  );
  await everywhere('fan', { version: 2, state: { desired: { speed: 2 } } });
});

test('only the device writes reported state, operators desired state, and only the owner responds', async () => {
  await say('pump', 'shadow/update', { state: { desired: { on: true } } });
  await say('pump', 'shadow/update', 'no JSON');
  await say('pump', 'shadow/update', { state: { reported: { deep: { b: { c: { d: { e: { f: { g: 1 } } } } } } } } });
  await say('pump', 'shadow/update', { state: { reported: { long: 'x'.repeat(9_000) } } });
  expect(answers('pump', 'shadow/update/rejected').map(({ code }) => code)).toEqual([400, 400, 400, 400]);
  await say('pump', 'shadow/get', '');
  expect(answers('pump', 'shadow/get/rejected')).toMatchObject([{ code: 404 }]);
  await say('pump', 'shadow/get', '', 'gateway-2');
  expect(answers('pump', 'shadow/get/rejected')).toHaveLength(1);
  expect(site.shadows('gateway-1').get('home', 'pump')).toBeUndefined();
});

test('update/documents has the previous document, and a report checks the version without incrementing it', async () => {
  await desire('gateway-1', 'blind', { level: 1 });
  const documents = () => answers('blind', 'shadow/update/documents');
  await eventually(() => expect(documents()).not.toEqual([]));
  expect(documents()[0]).not.toHaveProperty('previous');
  await say('blind', 'shadow/update', { state: { reported: { level: 2 } }, version: 0 });
  expect(answers('blind', 'shadow/update/rejected')).toMatchObject([{ code: 409 }]);
  await say('blind', 'shadow/update', { state: { reported: { level: 1 } }, version: 1 });
  await eventually(() =>
    expect(documents()).toContainEqual({
      previous: expect.objectContaining({ version: 1, state: { desired: { level: 1 }, delta: { level: 1 } } }),
      current: expect.objectContaining({ version: 1, state: { desired: { level: 1 }, reported: { level: 1 } } }),
      timestamp: expect.any(Number),
    }),
  );
});

test('an offline device is notified when it reconnects', async () => {
  await desire('gateway-1', 'away-1', { on: true });
  await eventually(() => expect(answers('away-1', 'shadow/update/documents')).toHaveLength(1));
  expect(answers('away-1', 'shadow/update/delta')).toEqual([]);
  await desire('gateway-1', 'back', { on: true });
  await eventually(() => expect(answers('back', 'shadow/update/delta')).toHaveLength(1));
  site.of('gateway-1').service.noteOnline('home', 'back');
  await eventually(() => expect(answers('back', 'shadow/update/delta')).toHaveLength(2));
});

test('a write without a majority applies locally, and later commits or conflicts', async () => {
  await desire('gateway-1', 'heater', { level: 1, mode: 'eco', plan: { day: 20, night: 16 } });
  await everywhere('heater', { version: 1 });
  site.part('gateway-1');
  const written = await desire('gateway-1', 'heater', { level: 5, mode: 'full', plan: { night: null } });
  expect(written).toMatchObject({ version: 1, waiting: ['level', 'mode', 'plan'] });
  expect(written.state.desired).toEqual({ level: 5, mode: 'full', plan: { day: 20 } });
  // The device still gets the delta, because it is on this side of the partition.
  await eventually(() =>
    expect(answers('heater', 'shadow/update/delta').at(-1)).toMatchObject({ state: { level: 5 } }),
  );
  await desire('gateway-2', 'heater', { mode: 'off' });

  site.mend();
  await eventually(() => {
    for (const gateway of GATEWAYS) {
      const found = site.shadows(gateway).get('home', 'heater');
      expect(found?.state.desired).toEqual({ level: 5, mode: 'off', plan: { day: 20 } });
      expect(found?.waiting).toBeUndefined();
      expect(found?.conflicts).toMatchObject({
        mode: { agreed: 'off', written: [{ value: 'full', by: 'gateway-1', gateway: 'home/gateway-1' }] },
      });
    }
  });

  await expect(site.shadows('gateway-3').settle('home', 'heater', 'level', 2, 'ann')).rejects.toMatchObject({
    code: 'SHADOW_INVALID',
  });
  await site.shadows('gateway-3').settle('home', 'heater', 'mode', 'full', 'ann');
  await eventually(() => {
    for (const gateway of GATEWAYS) {
      const found = site.shadows(gateway).get('home', 'heater');
      expect([found?.state.desired?.['mode'], found?.conflicts]).toEqual(['full', undefined]);
    }
  });
});
