import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type Price, type Source, treeOf } from '../../../../core/history/index.ts';
import { meterKeyOf, type Role } from '../../../../core/history/meters.ts';
import type { Scan } from '../../../../core/history/source.ts';
import type { Balance } from '../../../../core/operations/energy.ts';
import { balanceOf } from '../../../../gateway/features/energy/balance.ts';
import { METER_LIST } from '../../../../gateway/features/energy/collection.ts';
import { windowsOf } from '../../../../gateway/features/energy/windows.ts';
import { SEED } from '../../../support/seed.ts';
import { firstOf, sweep } from '../../../support/tier.ts';

const HOUR_MS = 3_600_000;
const key = (device: string) => meterKeyOf(`${device}:total`);
const PRICE: Price = {
  quantity: 'electricity',
  from: '2020-01-01',
  amount: 0.3,
  currency: 'EUR',
  per: 'kWh',
  rates: [],
};
const SIZES = { Wh: 1_000, kWh: 1, L: 1, 'm³': 0.001, W: 1 };

/** `flow` is each hour's kWh or litres. The meter has no readings in its first `late` hours. */
type Spec = {
  role: Role;
  flow: number[];
  parent?: string | undefined;
  unit?: keyof typeof SIZES;
  isNet?: boolean;
  late?: number;
};

/** The balances of the period around `atMs` and of the one before. */
function balances(
  specs: Record<string, Spec>,
  {
    startMs = Date.parse('2026-03-01'),
    atMs = startMs,
    nowMs = 4e12,
    period = 'day' as 'day' | 'month' | 'year',
    timeZone = 'UTC',
    prices = [PRICE],
  } = {},
) {
  const select = ({ device, fromMs, toMs }: Scan) => {
    const { flow = [], unit = 'kWh', late = 0 } = specs[device] ?? {};
    let total = 1e6;
    const all = [0, ...flow].map((amount, at): [number, number] => {
      total += amount;
      return [startMs + at * HOUR_MS, total * SIZES[unit]];
    });
    return all.slice(late).filter(([ms]) => ms >= fromMs && ms < toMs && ms <= nowMs);
  };
  const source = {
    firstMs: async (scan: Scan) => select(scan)[0]?.[0],
    lastPositiveMs: async () => undefined,
    async *rows(scan: Scan) {
      yield select(scan);
    },
  } as Source;
  const describe = (device: string) =>
    ({ unit: specs[device]?.unit ?? 'kWh', kind: specs[device]?.isNet ? 'net' : 'total' }) as const;
  const meters = treeOf(
    Object.entries(specs).map(([device, { role, parent }]) => ({
      ...key(device),
      role,
      parent: parent ? key(parent) : undefined,
    })),
  );
  return Promise.all(
    windowsOf(period, atMs, timeZone, nowMs).map((window) =>
      balanceOf({ source, describe, timeZone, nowMs, prices }, meters, window),
    ),
  );
}

const amountsOf = ({ sections }: Balance) =>
  Object.fromEntries(
    sections.flatMap(({ lines }) => lines.map(({ kind, device = '', amount }) => [`${kind} ${device}`.trim(), amount])),
  );

it.each(firstOf(Array.from({ length: sweep(9, 120) }, (_, at) => SEED + at)))(
  'agrees with a model of the flows, seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const upTo = (count: number) => random.below(count);
    const pick = <T>(...all: T[]) => all[upTo(all.length)]!;
    const [timeZone, change] = pick(
      ['Europe/Berlin', '2026-03-29'],
      ['America/New_York', '2026-11-01'],
      ['Australia/Sydney', '2026-04-05'],
    );
    const [startMs, period] = [Date.parse(change!) - 1_700 * HOUR_MS, (['day', 'month', 'year'] as const)[seed % 3]!];
    const clock = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
    const times = Array.from({ length: 1_800 }, (_, at) => clock.format(startMs + at * HOUR_MS));
    const now = times.indexOf(`${change} 04:00`) + upTo(20) + 24 * upTo(2);
    const draw = (size = 1) => times.map(() => size * (1 + random.next()));
    const [specs, truth] = [{} as Record<string, Spec>, {} as Record<string, number[]>];
    /** What flows into a branch: an unmetered load, and its submeters. */
    const branch = (name: string, role: Role, count: number): number[] => {
      let flow = draw();
      if (count > 0) truth[`rest ${name}`.trim()] = flow;
      for (let at = 0; at < count; at++) {
        const device = `${name}m${at}`;
        const own = branch(device, role, upTo(count));
        specs[device] = { role, flow: own, parent: name, unit: role === 'water' ? pick('L', 'm³') : pick('Wh', 'kWh') };
        truth[`meter ${device}`] = own;
        flow = flow.map((amount, hour) => amount + own[hour]!);
      }
      return flow;
    };
    const [used, water] = [branch('', 'consumer', 3), branch('well', 'water', 2)];
    const solar = used.map((amount) => amount * (0.2 + 1.4 * random.next()));
    const net = used.map((amount, at) => amount - solar[at]!);
    const [grid, sold] = [net.map((each) => Math.max(0, each)), net.map((each) => Math.max(0, -each))];
    Object.assign(truth, { used, solar, grid, export: sold, metered: water, 'meter well': water });
    const [isNet, hasExport] = pick([true, false], [true, true], [false, true]);
    Object.assign(specs, {
      well: { role: 'water', flow: water, unit: 'm³' },
      roof: { role: 'solar', flow: solar, unit: 'Wh' },
      main: { role: 'grid', flow: isNet ? net : grid, isNet, unit: pick('Wh', 'kWh') },
      ...(hasExport && { out: { role: 'export', flow: sold } }),
    });
    const credit = { amount: 0.08, meter: hasExport ? key('out') : undefined };
    const prices: Price[] = [{ ...PRICE, meter: key('main'), standing: { amount: 0.5, per: 'day' }, credit }];
    const nowMs = startMs + now * HOUR_MS;
    const found = await balances(specs, { startMs, atMs: nowMs, nowMs, period, timeZone, prices });

    const length = { day: 10, month: 7, year: 4 }[period];
    const names = [...new Set(times.slice(0, now).map((time) => time.slice(0, length)))].reverse();
    for (const [back, name] of names.slice(0, 2).entries()) {
      const isIn = (time: string) => time.startsWith(name) && time.slice(length) < times[now]!.slice(length);
      const sum = (flow: number[]) => flow.reduce((all, amount, at) => all + (isIn(times[at]!) ? amount : 0), 0);
      const near = (amount: number) => expect.closeTo(amount, 3);
      expect(amountsOf(found[back]!)).toEqual(
        Object.fromEntries(Object.entries(truth).map(([line, flow]) => [line, near(sum(flow))])),
      );
      const standing = 0.5 * new Set(times.filter(isIn).map((time) => time.slice(0, 10))).size;
      const [{ costs, lines }] = found[back]!.sections;
      expect(costs).toEqual([
        {
          currency: 'EUR',
          total: near(0.3 * sum(grid) + standing - 0.08 * sum(sold)),
          standing,
          credit: near(0.08 * sum(sold)),
        },
      ]);
      expect(lines[0].notes.includes('partial')).toBe(period === 'year');
      const sizes = lines.filter(({ kind, depth }) => kind === 'meter' && depth === 0).map(({ amount }) => amount);
      expect(sizes).toEqual(sizes.toSorted((a, b) => b - a));
    }
  },
);

describe('a day', () => {
  const steady = (role: Role, amount: number, more?: Partial<Spec>, hours = 48): Spec => ({
    role,
    flow: Array(hours).fill(amount),
    ...more,
  });
  const [main, barn] = [steady('grid', 3), steady('consumer', 1)];

  it.each([
    ['submeters that exceed the supply', { barn: steady('consumer', 4) }, { rest: -24 }, ''],
    ['a supply that stopped', { main: steady('grid', 3, {}, 12) }, { used: 36, rest: null }, 'partial'],
    ['a supply that began late', { main: { ...main, late: 2 } }, { used: 66, rest: null }, 'partial'],
    ['a submeter that stopped', { barn: steady('consumer', 1, {}, 12) }, { rest: 60 }, 'partial'],
    [
      'a silent parent',
      { barn: { ...barn, late: 99 }, fan: { ...barn, parent: 'barn' } },
      { 'meter barn': null, 'rest barn': null, rest: 48 },
      'partial',
    ],
    [
      'a silent solar meter',
      { roof: steady('solar', 1, { late: 99 }) },
      { grid: 72, used: null, rest: null },
      'partial',
    ],
    ['export without solar', { out: steady('export', 1) }, { used: null, rest: null }, 'unmetered-source'],
    ['solar without export', { roof: steady('solar', 1) }, { used: 96 }, 'no-export-meter'],
    ['a wrong unit', { barn: { ...barn, unit: 'W' } }, { 'meter barn': null }, 'wrong-unit partial'],
    ['a cycle', { barn: steady('consumer', 2, { parent: 'fan' }), fan: { ...barn, parent: 'barn' } }, { rest: 24 }, ''],
  ] as const)('with %s', async (_, specs, amounts, notes) => {
    const [day] = await balances({ main, barn, ...specs });
    expect(amountsOf(day!)).toMatchObject(amounts);
    expect(day!.sections[0]!.lines.at(-1)!.notes.join(' ')).toBe(notes);
  });

  it.each([
    ['no-credit', {}, [{ total: 21.6 }]],
    ['no-price', { from: '2026-03-02' }, []],
    ['no-price', { credit: { amount: 0, meter: key('out'), spot: { ...key('market'), minutes: 60 } } }, []],
    ['no-main-meter', { standing: { amount: 1, per: 'day' } }, []],
    ['other-meter', { meter: key('barn'), standing: { amount: 1, per: 'day' } }, []],
  ] as const)('notes %s for the price %j', async (note, price, costs) => {
    const [day] = await balances({ main, barn, out: steady('export', 1) }, { prices: [{ ...PRICE, ...price }] });
    expect(day!.sections[0]).toMatchObject({ costs, costNotes: [note] });
  });

  it('says so if a second export meter is not credited', async () => {
    const specs = { main, out: steady('export', 1), night: steady('export', 2) };
    const own = (device: string): Price => ({ ...PRICE, quantity: undefined, ...key(device), amount: -0.1 });
    const costsAt = async (...prices: Price[]) => (await balances(specs, { prices }))[0]!.sections[0];
    expect(await costsAt(PRICE, own('out'))).toMatchObject({ costs: [{ total: 19.2 }], costNotes: ['no-credit'] });
    expect(await costsAt(PRICE, own('out'), own('night'))).toMatchObject({ costs: [{ total: 14.4 }], costNotes: [] });
  });

  it.each([
    ['kWh', 'Wh', 'kWh', 48_000, [{ total: 14_401, standing: 1 }]],
    ['m³', 'L', 'm³', 48, [{ total: 15.4, standing: 1 }]],
    ['m³', 'L', 'kWh', 48, []],
  ] as const)(
    'keeps gas in %s and %s, priced per %s, apart from electricity',
    async (unit, small, per, amount, costs) => {
      const gas = { pipe: steady('gas', 2_000, { unit }), boiler: steady('gas', 500, { unit: small, parent: 'pipe' }) };
      const price: Price = { ...PRICE, quantity: 'gas', per, meter: key('pipe'), standing: { amount: 1, per: 'day' } };
      const [day] = await balances({ ...gas, main, barn }, { prices: [PRICE, price] });
      expect(amountsOf(day!)).toMatchObject({ used: 72, rest: 48, metered: amount, 'rest pipe': 0.75 * amount });
      expect(day!.sections).toMatchObject([{ costs: [{ total: 21.6 }] }, { quantity: 'gas', unit, costs }]);
    },
  );
});

it.each([
  ['month', '2026-03-30T10:00Z', '2026-02-28T23:00Z'],
  ['year', '2028-03-10T10:07Z', '2027-03-10T10:07Z'],
  ['year', '2028-02-29T10:00Z', '2027-02-28T23:00Z'],
] as const)('compares the %s at %s with the one before until %s', (period, now, until) => {
  expect(windowsOf(period, Date.parse(now), 'Europe/Berlin', Date.parse(now))[1].untilMs).toBe(Date.parse(until));
});

it('leaves no cycle when a meter is merged into its submeter', () => {
  const meters = [key('a'), { ...key('b'), parent: key('a') }, { ...key('c'), parent: key('a') }].map((each) => ({
    ...each,
    role: 'gas' as const,
  }));
  expect(METER_LIST.moved!(meters, { kind: 'device', from: 'a', to: 'b', by: '', isMerge: true }, [])).toEqual([
    { ...key('b'), role: 'gas' },
    { ...key('c'), role: 'gas', parent: key('b') },
  ]);
});
