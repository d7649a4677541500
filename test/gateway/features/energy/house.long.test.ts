import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { SEED } from '../../../support/seed.ts';
import { firstOf, sweep } from '../../../support/tier.ts';
import { houseOf, priceOf, type Spec } from './house.ts';

const near = (amount: number) => expect.closeTo(amount, 3);
const between = (from: number, to: number) => (hour: number) => hour % 24 >= from && hour % 24 < to;
const [isDay, isSunny] = [between(6, 22), between(8, 18)];
const standing = { amount: 12.5, per: 'month' } as const;
const grid: Spec = { role: 'grid', flow: () => 1 };

describe('a supply', () => {
  const registers: Record<string, Spec> = {
    'main:day': { role: 'grid', flow: (hour) => (isDay(hour) ? 180 / 496 : 0) },
    'main:night': { role: 'grid', flow: (hour) => (isDay(hour) ? 0 : 119.3 / 248) },
  };

  it.each([
    [{ standing }, {}, {}],
    [{ standing }, { standing }, { standing }],
    [{}, { standing }, { standing }],
    [{ standing: { ...standing, amount: 9 } }, {}, { standing }],
  ])('has one standing charge when each register has its own price: %j %j %j', async (site, day, night) => {
    const prices = [priceOf('electricity', 1, site), priceOf('main:day', 0.3, day), priceOf('main:night', 0.2, night)];
    const house = houseOf(registers, 32 * 24, prices);
    expect(await house.days(0, 31)).toMatchObject({
      costs: [{ total: near(90.36), standing: near(12.5) }],
      bill: [
        { kind: 'use', metric: 'day', amount: near(180), price: 0.3, cost: near(54) },
        { kind: 'use', metric: 'night', amount: near(119.3), price: 0.2, cost: near(23.86) },
        { kind: 'standing', amount: 31, cost: near(12.5) },
      ],
    });
    expect(await house.downloadedCost(0, 31)).toEqual(near(90.36));
  });

  it('keeps the standing charge of a second contract', async () => {
    const prices = [
      priceOf('electricity', 0, { standing }),
      priceOf('cabin:in', 0, { standing: { amount: 1, per: 'day' } }),
    ];
    const { costs } = await houseOf({ 'cabin:in': grid, ...registers }, 32 * 24, prices).days(0, 31);
    expect(costs).toMatchObject([{ total: near(43.5) }]);
  });

  it.each([
    [priceOf('main:out', 0.1), 2.4],
    [priceOf('main:out', -0.1), 2.4],
    [priceOf('main:out', 0.3, { credit: { amount: 0.05 } }), 1.2],
    [priceOf('main:out', 0.1, { rates: [{ from: '16:00', to: '19:00', amount: 0.3 }] }), 3],
    [priceOf('main:out', -0.1, { spot: { device: 'market', metric: 'price', minutes: 60 } }), 21.6],
    [priceOf('main:in', 0.3, { credit: { amount: 0.1 } }), 2.4],
    [priceOf('main:in', 300, { per: 'MWh' }), 1.2],
  ])('credits an export register under %j', async (own, credit) => {
    const specs: Record<string, Spec> = {
      'main:in': grid,
      'main:out': { ...grid, role: 'export' },
      'market:price': { ...grid, role: 'gas', kind: 'amount' },
    };
    const house = houseOf(specs, 48, [priceOf('electricity', 0.3, { credit: { amount: 0.05 } }), own]);
    expect((await house.days(0)).costs).toMatchObject([{ total: near(7.2 - credit), credit: near(credit) }]);
    expect(await house.downloadedCost(0, 1)).toEqual(near(7.2 - credit));
  });

  it('lists each rate and each price of a period that cuts through months', async () => {
    const rates = [{ from: '22:00', to: '06:00', amount: 0.2 }];
    const prices = [priceOf('electricity', 0.3, { rates }), priceOf('electricity', 0.4, { from: '2026-04-01' })];
    const { bill, lines } = await houseOf({ 'main:in': grid }, 130 * 24, prices).days(21, 126);
    expect(bill.map(({ amount, price }) => [amount, price])).toEqual([
      [80, 0.2],
      [160, 0.3],
      [2_280, 0.4],
    ]);
    expect(lines['grid']).toMatchObject({ bars: [240, 720, 744, 720, 96], notes: [] });
  });
});

it('counts what a battery stores on the day when it is used', async () => {
  const stored = (hour: number): number => (hour % 24 < 10 ? (hour < 24 ? 1 : -1) : 0);
  const specs: Record<string, Spec> = {
    'main:in': { role: 'grid', flow: (hour) => 1 + stored(hour) },
    'battery:in': { role: 'charge', flow: (hour) => Math.max(0, stored(hour)) },
  };
  expect((await houseOf(specs, 48).days(1)).lines['used']).toMatchObject({ notes: ['one-way-battery'] });
  specs['battery:out'] = { role: 'discharge', flow: (hour) => Math.max(0, -stored(hour)) };
  for (const [day, amount] of [34, 14].entries())
    expect((await houseOf(specs, 48).days(day)).lines).toMatchObject({
      grid: { amount },
      used: { amount: 24, notes: [] },
    });
});

it.each(['grid', 'solar'] as const)('names a %s clamp that missed some hours of daylight', async (role) => {
  const isOn = (hour: number): boolean => hour < 82 || hour > 85;
  const house = houseOf(
    { 'main:in': grid, 'clamp:w': { role, kind: 'power', flow: (hour) => +isSunny(hour), isOn } },
    130,
  );
  for (const from of [0, 3]) expect((await house.days(from, 4)).missing).toEqual([{ device: 'clamp', metric: 'w' }]);
});

it('counts the export once if only some phases of a clamp were negative', async () => {
  const specs: Record<string, Spec> = {
    'main:l1': { role: 'grid', kind: 'power', flow: (hour) => (isSunny(hour) ? -1 : 1) },
    'main:l2': { ...grid, kind: 'power' },
    'main:out': { role: 'export', flow: (hour) => +isSunny(hour) },
    'roof:yield': { role: 'solar', flow: (hour) => 2 * +isSunny(hour) },
  };
  expect((await houseOf(specs, 48).days(0)).lines).toMatchObject({ export: { amount: 10 }, used: { amount: 48 } });
});

it.each([
  [0.01, []],
  [2, ['estimated']],
])('notes an inverter that counts %d kWh before its first report of the day as %j', async (dawn, notes) => {
  const roof: Spec = { role: 'solar', flow: (hour) => (hour % 24 === 7 ? dawn : +isSunny(hour)), isOn: isSunny };
  expect((await houseOf({ 'roof:yield': roof }, 130).days(3)).lines['solar']).toMatchObject({ notes });
});

it('says what is missing before the export meter of older panels began', async () => {
  const out: Spec = { ...grid, role: 'export', isOn: (hour) => hour > 30 };
  const prices = [priceOf('electricity', 0.3, { credit: { amount: 0.1 } })];
  const house = houseOf({ 'main:in': grid, 'main:out': out, 'roof:yield': { ...grid, role: 'solar' } }, 48, prices);
  expect(await house.days(0)).toMatchObject({
    lines: { used: { notes: ['no-export-meter'] } },
    costNotes: ['no-credit'],
  });
});

it('pays a solar clamp its negative price, although it draws power at night', async () => {
  const roof: Spec = { role: 'solar', kind: 'power', flow: (hour) => (isSunny(hour) ? 1 : -0.002) };
  const prices = [priceOf('electricity', 0.3), priceOf('roof:w', -0.1)];
  const { costs } = await houseOf({ 'main:in': grid, 'roof:w': roof }, 48, prices).days(0);
  expect(costs).toMatchObject([{ total: near(6.2) }]);
});

it.each([
  ['solar', 'other:energy'],
  ['discharge', 'other:energy'],
  ['export', 'main:in'],
] as const)('earns nothing for a %s meter if %s repeats the price of electricity', async (role, target) => {
  const prices = [priceOf('electricity', 0.3), priceOf(target, 0.3)];
  const house = houseOf({ 'main:in': grid, 'other:energy': { ...grid, role } }, 48, prices);
  expect((await house.days(0)).costs).toMatchObject([{ total: near(7.2) }]);
});

it("shows a scoped user only their own meters' lines of the bill", async () => {
  const prices = [priceOf('electricity', 0.3, { standing, credit: { amount: 0.1 } }), priceOf('flat:in', 0.2)];
  const house = houseOf({ 'main:in': grid, 'main:out': { ...grid, role: 'export' }, 'flat:in': grid }, 48, prices);
  const section = await house.days(0, 1, (device) => device === 'flat');
  expect(section).toMatchObject({ bill: [{ device: 'flat', cost: near(4.8) }], costs: [{ total: near(4.8) }] });
  expect(JSON.stringify(section)).not.toContain('main');
});

it('advises reversing a meter whose export is positive', async () => {
  const out: Spec = { role: 'export', kind: 'power', flow: (hour) => (isSunny(hour) ? 1 : -1) };
  const prices = [priceOf('electricity', 0.3, { credit: { amount: 0.1 } })];
  expect(await houseOf({ 'clamp:w': out }, 48, prices).days(0)).toMatchObject({
    costs: [],
    costNotes: ['two-way-export'],
  });
});

it('gives no Used if the export continues after the solar meter was retired', async () => {
  const roof: Spec = { ...grid, role: 'solar', retired: '2026-03-02', isOn: (hour) => hour < 48 };
  const house = houseOf({ 'main:in': grid, 'main:out': { ...grid, role: 'export' }, 'roof:yield': roof }, 130);
  expect((await house.days(1)).lines['used']).toMatchObject({ amount: 24 });
  for (const from of [0, 3])
    expect((await house.days(from, 4)).lines['used']).toMatchObject({ amount: null, notes: ['unmetered-source'] });
});

it('gives no Used if a battery explains only a part of the export', async () => {
  const battery: Spec = { role: 'charge', kind: 'net', flow: (hour) => (hour % 24 < 12 ? 0.5 : -0.5) };
  const house = houseOf(
    { 'main:in': grid, 'main:out': { role: 'export', flow: () => 0.9 }, 'battery:in': battery },
    48,
  );
  expect((await house.days(0)).lines['used']).toMatchObject({ amount: null, notes: ['unmetered-source'] });
});

it.each([
  [4, 5, null],
  [0, 8, 60],
  [0, 100, 980],
])('names a solar clamp that fell silent for days at 0 W, in days %i to %i', async (from, to, amount) => {
  const isOn = (hour: number): boolean => isSunny(hour) && (hour < 96 || hour >= 144);
  const roof: Spec = { role: 'solar', kind: 'power', flow: () => 1, isOn, reportsOff: true };
  const house = houseOf({ 'main:in': grid, 'roof:w': roof }, 101 * 24);
  expect(await house.days(from, to)).toMatchObject({
    lines: { solar: { amount: amount && near(amount) } },
    missing: [{ device: 'roof', metric: 'w' }],
  });
  for (const end of [8, 100])
    expect(await house.days(7, end)).toMatchObject({ lines: { solar: { notes: [] } }, missing: [] });
});

it.each([
  [1, 2, 19],
  [2, 3, null],
  [0, 100, 2_371],
])('names a grid clamp that fell silent at 0 W, in days %i to %i', async (from, to, amount) => {
  const clamp: Spec = { ...grid, kind: 'power', isOn: (hour) => hour < 43 || hour >= 72, reportsOff: true };
  const house = houseOf({ 'clamp:w': clamp }, 101 * 24);
  expect(await house.days(from, to)).toMatchObject({
    lines: { grid: { amount: amount && near(amount) } },
    missing: [{ device: 'clamp', metric: 'w' }],
  });
  expect((await house.days(3, 100)).missing).toEqual([]);
});

it.each([
  ['grid', (hour: number) => +!isSunny(hour), 14],
  ['grid', () => 0, 0],
  ['solar', (hour: number) => +(isSunny(hour) && (hour < 240 || hour >= 264)), 0],
] as const)('does not miss a %s clamp whose rollups show that it reported 0 W (%#)', async (role, flow, amount) => {
  const house = houseOf({ 'main:in': grid, 'clamp:w': { role, kind: 'power', flow, isExpired: true } }, 15 * 24);
  expect(await house.days(10)).toMatchObject({ lines: { used: { amount: near(24 + amount) } }, missing: [] });
  expect((await house.days(1, 14)).missing).toEqual([]);
});

it('names a grid clamp whose rollups stop at 0 W', async () => {
  const isOn = (hour: number): boolean => hour < 43 || hour >= 72;
  const house = houseOf({ 'clamp:w': { ...grid, kind: 'power', isOn, reportsOff: true, isExpired: true } }, 100);
  expect((await house.days(1)).missing).toEqual([{ device: 'clamp', metric: 'w' }]);
});

it('says that a retired meter still counts while it reports', async () => {
  const house = houseOf({ 'old:in': { ...grid, retired: '2026-03-02' }, 'new:in': grid }, 100);
  expect((await house.days(0, 2)).lines['grid']!.notes).toEqual([]);
  expect((await house.days(0, 3)).lines['grid']).toMatchObject({ amount: 144, notes: ['not-retired'] });
});

it.each(['net', 'power'] as const)(
  'still credits a %s meter after one with an export register replaced it',
  async (kind) => {
    const [net, isNew] = [(hour: number) => (isSunny(hour) ? -1 : 1), (hour: number) => hour >= 48];
    const specs: Record<string, Spec> = {
      'old:net': { role: 'grid', kind, flow: net, isOn: (hour) => !isNew(hour), retired: '2026-03-02' },
      'new:in': { role: 'grid', flow: (hour) => Math.max(0, net(hour)), isOn: isNew },
      'new:out': { role: 'export', flow: (hour) => Math.max(0, -net(hour)), isOn: isNew },
    };
    const terms = { credit: { amount: 0.1 }, standing: { amount: 1, per: 'day' } } as const;
    const house = houseOf(specs, 100, [priceOf('electricity', 0.3, terms)]);
    for (const days of [1, 4]) {
      expect((await house.days(0, days)).costs).toMatchObject([{ total: near(4.2 * days), credit: near(days) }]);
      expect(await house.downloadedCost(0, days)).toEqual(near(4.2 * days));
    }
  },
);

it("credits the export once if a clamp takes over only a meter's import register", async () => {
  const [net, isNew] = [(hour: number) => (isSunny(hour) ? -1 : 1), (hour: number) => hour >= 48];
  const specs: Record<string, Spec> = {
    'old:in': {
      role: 'grid',
      flow: (hour) => Math.max(0, net(hour)),
      isOn: (hour) => !isNew(hour),
      retired: '2026-03-02',
    },
    'old:out': { role: 'export', flow: (hour) => Math.max(0, -net(hour)) },
    'new:net': { role: 'grid', kind: 'net', flow: net, isOn: isNew },
  };
  const house = houseOf(specs, 100, [priceOf('electricity', 0.3, { credit: { amount: 0.1 } })]);
  expect((await house.days(0, 4)).costs).toMatchObject([{ total: near(12.8), credit: near(4) }]);
});

describe('a submeter that was fitted later', () => {
  const barn: Spec = { role: 'consumer', flow: () => 0.5, isOn: (hour) => hour >= 36 };

  it.each([0, 1])('counts from its first reading on day %i', async (day) => {
    expect((await houseOf({ 'main:in': grid, 'barn:in': barn }, 72).days(day)).lines).toMatchObject({
      used: { notes: [] },
      meter: { amount: 6 * day, notes: ['late-start'] },
      rest: { amount: 24 - 6 * day, notes: ['late-start'] },
    });
  });

  it.each([barn, { ...barn, retired: '2026-02-01', isOn: () => false }])(
    'does not hide a meter behind it',
    async (own) => {
      const fan: Spec = { role: 'consumer', flow: () => 0.25, parent: { device: 'barn', metric: 'in' } };
      const { lines } = await houseOf({ 'main:in': grid, 'barn:in': own, 'fan:in': fan }, 72).days(0);
      expect(lines['rest']).toMatchObject({ amount: 18 });
    },
  );
});

describe.each(['total', 'amount', 'power'] as const)('a retired meter of the kind %s', (kind) => {
  const old: Spec = { ...grid, kind, retired: '2026-03-04', isOn: (hour) => hour < 84 };
  const next = (from: number): Spec => ({ ...grid, isOn: (hour) => hour >= from });

  it.each([
    [0, 1],
    [3, 4],
    [5, 6],
    [0, 8],
  ])('leaves days %i to %i complete', async (from, to) => {
    const roof: Spec = {
      ...old,
      role: 'solar',
      flow: (hour) => +isSunny(hour),
      isOn: (hour) => hour < 96 && isSunny(hour),
    };
    const prices = [priceOf('electricity', 0.25, { standing: { amount: 1, per: 'day' } })];
    const house = houseOf({ 'old:in': old, 'new:in': next(84), 'roof:yield': roof }, 200, prices);
    expect(await house.days(from, to)).toMatchObject({
      lines: { used: { amount: near(24 * (to - from) + 10 * Math.max(0, Math.min(4, to) - from)) } },
      costs: [{ total: near(7 * (to - from)) }],
      missing: [],
    });
  });

  it.each<[string, Record<string, Spec>]>([
    ['has no successor', {}],
    ['was replaced days later', { 'new:in': next(170) }],
    ['failed days earlier', { 'old:in': { ...old, retired: '2026-03-08' }, 'new:in': next(170) }],
    ['reported again, and then failed', { 'old:in': { ...old, retired: '2026-03-01' }, 'new:in': grid }],
  ])('leaves Used incomplete if it %s', async (_, specs) => {
    const house = houseOf({ 'old:in': old, ...specs }, 200);
    expect((await house.days(5)).lines['used']).toMatchObject({ amount: null });
    expect((await house.days(0, 8)).lines['used']!.notes).toContain('partial');
  });
});

describe.each(['total', 'amount', 'power'] as const)('an inverter of the kind %s', (kind) => {
  const house = (hours: number, isUp: (hour: number) => boolean, exported = 0) =>
    houseOf(
      {
        'main:in': grid,
        'main:out': { role: 'export', flow: () => exported },
        'barn:in': { role: 'consumer', flow: () => 0.5 },
        'roof:yield': {
          role: 'solar',
          kind,
          flow: (hour) => +isSunny(hour),
          isOn: (hour) => isSunny(hour) && isUp(hour),
        },
      },
      hours,
    );

  it.each([
    ['before it was fitted', 200, 1, 24, 12],
    ['on its first evening', 71, 2, 33, 21.5],
    ['this evening', 119, 4, 33, 21.5],
    ['before sunrise', 125, 5, 5, 2.5],
  ])('leaves Used and the rest known %s', async (_, hours, day, used, rest) => {
    const { lines, missing } = await house(hours, (hour) => hour >= 48).days(day);
    expect(lines).toMatchObject({
      used: { amount: near(used), notes: day === 2 ? ['late-start'] : [] },
      rest: { amount: near(rest) },
    });
    expect(missing).toEqual([]);
  });

  it.each([
    ['stopped at noon', 108, 111, 4],
    ['did not wake', 120, 131, 5],
    ['was silent all of yesterday', 120, 147, 6],
    ['has been dead for weeks', 120, 723, 30],
  ])('is missing if it %s', async (_, deadFrom, hours, day) => {
    expect(await house(hours, (hour) => hour < deadFrom).days(day)).toMatchObject({
      lines: { used: { notes: expect.arrayContaining(['partial']) }, rest: { amount: null } },
      missing: [{ device: 'roof', metric: 'yield' }],
    });
  });

  it.each([1, 5])('gives no Used for %i days if the panels exported before it reported', async (days) => {
    const { lines } = await house(200, (hour) => hour >= 48, 0.1).days(0, days);
    expect(lines['used']).toMatchObject({ amount: null, notes: ['unmetered-source'] });
  });
});

it.each(firstOf(Array.from({ length: sweep(16, 300) }, (_, at) => SEED + at)))(
  "finds a house's true use and bill, or names the missing meter, seed %i",
  async (seed) => {
    const random = seededRandom(seed);
    const toss = (): boolean => random.below(2) === 0;
    const hours = 8 * 24 + 1 + random.below(23);
    const [solarFrom = 0, batteryFrom = 0, nightFrom = 0] = [0, 0, 0].map(() => 24 * random.below(4));
    const deadFrom = random.below(4) === 0 ? 6 * 24 + 10 + random.below(4) : hours;
    let level = 0;
    const truth = Array.from({ length: hours }, (_, hour) => {
      const used = 1 + random.next();
      const solar = hour >= solarFrom && isSunny(hour) ? 2 + 2 * random.next() : 0;
      const stored = hour < batteryFrom ? 0 : Math.max(-level, -0.5, Math.min(solar - used, 0.8, 9 - level));
      level += stored;
      return { used, solar, stored, net: used + stored - solar };
    });
    const signed = (name: keyof (typeof truth)[0]) => (hour: number) => truth[hour]![name];
    const part = (name: 'net' | 'stored', sign: number) => (hour: number) => Math.max(0, sign * signed(name)(hour));
    const [bought, sold, isNet] = [part('net', 1), part('net', -1), toss()];
    const isNight = (hour: number): boolean => !isNet && hour >= nightFrom && !isDay(hour);
    const [night, hasBattery] = [toss() ? 'main:night' : 'other:night', (hour: number) => hour >= batteryFrom];
    const supply: Record<string, Spec> = isNet
      ? { 'main:day': { role: 'grid', kind: toss() ? 'net' : 'power', flow: signed('net') } }
      : {
          [night]: { role: 'grid', flow: (hour) => bought(hour) * +isNight(hour), isOn: (hour) => hour >= nightFrom },
          'main:day': { role: 'grid', flow: (hour) => bought(hour) * +!isNight(hour) },
        };
    if (!isNet || toss()) supply['main:out'] = { role: 'export', flow: sold, isOn: (hour) => hour >= solarFrom };
    const battery: Record<string, Spec> = toss()
      ? { 'battery:in': { role: 'charge', kind: toss() ? 'net' : 'power', flow: signed('stored'), isOn: hasBattery } }
      : {
          'battery:in': { role: 'charge', flow: part('stored', 1), isOn: hasBattery },
          'battery:out': { role: 'discharge', flow: part('stored', -1), isOn: hasBattery },
        };
    const isOn = (hour: number): boolean => truth[hour]!.solar > 0 && hour < deadFrom;
    const roof: Spec = {
      role: 'solar',
      kind: toss() ? 'total' : toss() ? 'amount' : 'power',
      flow: signed('solar'),
      isOn,
    };
    const specs = { ...supply, ...battery, 'roof:yield': roof };

    const terms = (amount: number) => ({ standing: { amount, per: 'day' as const }, credit: { amount: amount / 10 } });
    const later = { ...terms(0.7), from: '2026-03-05' };
    const prices = [priceOf('electricity', 0.3, terms(0.5)), priceOf('electricity', 0.3, later), priceOf(night, 0.2)];
    const repeats = [
      priceOf('main:day', 0.3),
      priceOf('main:day', 0.3, later),
      priceOf(night, 0.2, later),
      priceOf('main:out', 0.07, { from: '2026-03-06' }),
      priceOf('electricity', 0.3, { ...later, from: '2026-03-07' }),
    ].filter(toss);
    const from = random.below(9);
    const to = from + 1 + random.below(9 - from);
    const sum = (flow: (hour: number) => number): number =>
      truth.reduce((all, _, hour) => all + (hour >= 24 * from && hour < 24 * to ? flow(hour) : 0), 0);
    const due = sum(
      (hour) =>
        bought(hour) * (isNight(hour) ? 0.2 : 0.3) + (hour < 96 ? 0.5 : 0.7) * (+(hour % 24 === 0) - sold(hour) / 10),
    );
    for (const saved of [prices, [...prices, ...repeats]]) {
      const house = houseOf(specs, hours, saved);
      const { lines, costs, bill, missing } = await house.days(from, to);
      const isDead = deadFrom < Math.min(hours, 24 * to);
      expect(missing).toEqual(isDead ? [{ device: 'roof', metric: 'yield' }] : []);
      if (!isDead) expect(lines['used']!.amount).toEqual(near(sum(signed('used'))));
      expect(lines['used']!.amount === null || lines['used']!.notes.includes('partial')).toBe(isDead);
      const totals = [
        costs[0]?.total,
        bill.reduce((all, { cost }) => all + cost, 0),
        await house.downloadedCost(from, to),
      ];
      expect(totals).toEqual(totals.map(() => near(due)));
    }
  },
);
