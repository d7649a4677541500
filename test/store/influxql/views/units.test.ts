import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { Stored } from '../../../../store/influxql/views/stored.ts';
import { ask, sendLines, startEmbedded } from '../../servers.ts';

const SENSORS = [
  ['fridge', 'Shop', 'temperature', '°C', 4],
  ['fridge', 'Shop', 'humidity', '%', 80],
  ['probe', 'Barn', 'temperature', '°C', 10],
  ['probe', 'Barn', 'humidity', '%', 60],
  ['probe', 'Barn', 'battery', '%', 100],
] as const;
const SHOP = "FROM lattice_value WHERE location = 'Shop'";
let url = '';

async function run(q: string): Promise<{ tags?: object; values: unknown[][] }[]> {
  const [{ series, error }] = JSON.parse((await ask(url, { q, db: 'lattice', epoch: 's' })).text).results;
  expect(error, q).toBeUndefined();
  return series.map((one: object) => ({ ...one, name: '' }));
}
const figures = async (q: string): Promise<string> =>
  (await run(q)).map(({ tags = {}, values }) => [...Object.values(tags), values[0]?.[1]].join(' ')).join(', ');

beforeAll(async () => {
  const server = await startEmbedded();
  url = server.url;
  const list = [
    ...SENSORS.map(
      ([device, location, metric, unit]) =>
        `list_device="${device}",list_location="${location}",list_metric="${metric}",list_quantity="${metric}",list_symbol="${unit}"`,
    ),
    ...['a', 'b'].map((device) => `list_device="${device}",list_metric="door",list_held=1`),
    'list_version=0',
  ];
  await sendLines(url, 'lattice', list.map((row, at) => `lattice_sensors,site=home ${row} ${at}`).join('\n'));
  const lines = [
    ...SENSORS.map(([device, , metric, , value]) => `reading,site=home,device=${device} ${metric}=${value} 10`),
    'reading,site=home,device=fridge temperature=4 20',
    ...['kWh', 'L'].map(
      (unit, at) => `lattice_consumption,site=home,device=m,metric=m,unit=${unit} amount=${at + 1} ${at * 900}`,
    ),
    ...Array.from({ length: 5_000 }, (_, at) => `reading,site=home,device=a door=${at % 2 === 0} ${2 * at - (at % 2)}`),
    'reading,site=home,device=b door=true 5000',
  ];
  await sendLines(url, 'lattice', lines.join('\n'), {}, { precision: 's' });
  return () => server.stop();
});

it.each([
  [`mean(value) ${SHOP} GROUP BY sensor`, 'fridge % 80, fridge °C 4'],
  [`value ${SHOP}`, '% 80, °C 4'],
  [`max(m) FROM (SELECT mean(value) AS m ${SHOP} GROUP BY metric)`, '% 80, °C 4'],
  [`mean(value) FROM (SELECT value ${SHOP} AND unit = '%'), (SELECT value ${SHOP} AND unit != '%')`, '% 80, °C 4'],
  [`count(m) FROM (SELECT mean(value) AS m ${SHOP}) WHERE m > 50`, '1'],
  ["mean(value) FROM lattice_value WHERE location = 'Barn'", 'battery % 100, humidity % 60, temperature °C 10'],
  ["mean(value) FROM lattice_value WHERE device = 'probe' AND unit = '%'", 'battery 100, humidity 60'],
  [
    "mean(value) FROM lattice_value WHERE device = 'probe' GROUP BY unit",
    'battery % 100, humidity % 60, temperature °C 10',
  ],
  ['sum(amount) FROM lattice_usage', 'L 2, kWh 1'],
])('keeps units apart in %s', async (q, wanted) => expect(await figures(`SELECT ${q}`)).toBe(wanted));

it.each([
  [`mean(value) ${SHOP} GROUP BY metric`, 'humidity 80, temperature 4'],
  [`mean(value) ${SHOP} AND time > 10s`, '4'],
  [`count(value) ${SHOP}`, '3'],
  [`sum(n) FROM (SELECT count(value) AS n ${SHOP} GROUP BY metric)`, '3'],
  [`max(m) FROM (SELECT mean(value) AS m ${SHOP} GROUP BY metric) WHERE metric = 'humidity' AND m > 0`, '80'],
  [`max(value) FROM (SELECT * ${SHOP}) WHERE metric = 'humidity'`, '80'],
  [
    `p FROM (SELECT max(h) * max(t) AS p FROM (SELECT value AS h ${SHOP} AND unit = '%'), (SELECT value AS t ${SHOP} AND unit != '%'))`,
    '320',
  ],
  ['sum(amount) FROM lattice_usage WHERE time >= 900s', '2'],
])('adds no tag to %s', async (q, wanted) => expect(await figures(`SELECT ${q}`)).toBe(wanted));

it('equals a plain measurement that is grouped by unit', async () => {
  const random = seededRandom(98);
  const pick = <T>(...all: T[]): T => all[Math.floor(random.next() * all.length)] as T;
  const lines = Array.from({ length: 200 }, (_, at) => {
    const [device, metric, value] = [
      pick('x', 'y'),
      pick('temperature', 'humidity', 'power'),
      Math.floor(random.next() * 999),
    ];
    const unit = { temperature: '°C', humidity: '%', power: 'W' }[metric];
    return `reading,site=far,device=${device} ${metric}=${value} ${at}\nmodel,site=far,device=${device},unit=${unit} value=${value} ${at}`;
  });
  await sendLines(url, 'lattice', lines.join('\n'), {}, { precision: 's' });
  for (let round = 0; round < 40; round++) {
    const call = pick('', 'sum', 'max', 'last', 'median', 'spread', 'integral');
    const from = pick('$', '(SELECT value FROM $)', '(SELECT max(value) AS value FROM $ GROUP BY time(20s), device)');
    const q = `SELECT ${call}(value) FROM ${from} WHERE site = 'far' AND time >= 0 AND time < 200s GROUP BY site${pick('', ', device')}${call && pick('', ', time(1m)')}`;
    expect(await run(q.replace('$', 'lattice_value')), q).toEqual(await run(`${q.replace('$', 'model')}, unit`));
  }
});

it("takes a state's share of the time in which it is known", async () => {
  const q = 'SELECT mean(value) FROM lattice_state WHERE time < 10000s';
  expect(await figures(`${q} GROUP BY device`)).toBe('a 0.25, b 1');
  expect(await figures(q)).toBe('0.5');
  const [days] = await run(
    "SELECT mean(value) FROM lattice_state WHERE device = 'b' AND time >= 30d AND time < 32d GROUP BY time(1d)",
  );
  expect(days?.values.map(([, share]) => share)).toEqual([1, null]);
});

it('builds a view for SHOW TAG VALUES only if it has the key', async () => {
  await sendLines(url, 'lattice', 'reading,site=new,device=unlisted,via=x pressure=1 1');
  const fold = vi.spyOn(Stored.prototype, 'fold');
  onTestFinished(() => fold.mockRestore());
  const valuesOf = async (key: string) =>
    (await run(`SHOW TAG VALUES WITH KEY ${key}`)).flatMap(({ values }) => values.map(([, value]) => value));
  expect(await valuesOf('= via')).toEqual(['x']);
  expect(await valuesOf('=~ /^curr/')).toEqual(['-']);
  expect(fold).not.toHaveBeenCalled();
  expect(await valuesOf('!= via')).toContain('pressure');
  expect(fold).toHaveBeenCalled();
});
