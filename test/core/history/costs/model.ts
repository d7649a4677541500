/* A supplier's bill, worked out quarter hour by quarter hour. It shares no code with the product's. */
import { seededRandom } from '../../../../core/base/random/index.ts';

const QUARTER_MS = 900_000;

/** Models eight days from the local midnight `start`. Prices change on day five, and the market price is missing for an hour on day seven. */
export function modelOf(seed: number, timeZone: string, start: string) {
  const random = seededRandom(seed);
  const clock = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const weekday = new Intl.DateTimeFormat('en', { timeZone, weekday: 'short' });
  const dates = Array.from({ length: 9 }, (_, at) =>
    clock.format(Date.parse(start) + (24 * at + 12) * 3_600_000).slice(0, 10),
  );
  const [base = 0, peak = 0, weekend = 0, night = 0, fee = 0, paid = 0] = Array.from(
    { length: 6 },
    () => (100 + random.below(4_000)) / 1e4,
  );
  const [first, second] = [0, 4].map((at) => `--currency EUR --from ${dates[at]}`);
  const prices = [
    `electricity ${base} ${first} --standing 12.5/month --credit ${paid} --rate mon-fri12-01..${dates[0]!.slice(5)}16:00-19:15=${peak} sat,sun02:30-23:00=${weekend} 22:30-06:00=${night}`,
    `electricity ${fee} ${second} --standing 15/month --spot market:quarterly,15m,MWh,x1.19 --rate tue=0.01 --credit -0.005 --credit-spot market:hourly,1h,cents`,
    `cabin:energy ${fee} ${first} --standing 0.45/day --spot market:hourly,1h,cents --credit-spot market:quarterly,15m,MWh`,
    `cabin:energy ${base} ${second} --credit ${paid} --no-standing --no-spot`,
    `water 2.1 ${first} --standing 73/year`,
  ];
  const readings: [device: string, values: object][] = [];
  /** The expected cost of each day, keyed by `DEVICE DATE`; NaN where a price is missing. */
  const costs: Record<string, number> = {};
  const totals = { mains: 5_000, roof: 800, shed: 400, barn: 300, cabin: 900, well: 70_000 };
  for (let [ts, hourly] = [Date.parse(start), 0]; ; ts += QUARTER_MS) {
    const [date = '', time = ''] = clock.format(ts).split(' ');
    const [day, name] = [dates.indexOf(date), weekday.format(ts)];
    for (const [device, total] of Object.entries(totals))
      if (device !== 'well' || day < 3)
        readings.push([device, { ts, [device === 'well' ? 'volume' : 'energy']: total }]);
    if (day === 8) return { dates, prices, readings, costs };
    const isSilent = day === 6 && time.startsWith('03');
    const quarterly = isSilent ? Number.NaN : (random.below(40_000) - 15_000) / 100;
    if (time.endsWith('00')) hourly = (random.below(3_000) - 1_000) / 100;
    if (!isSilent) readings.push(['market', { ts, quarterly, ...(time.endsWith('00') && { hourly }) }]);

    const some = () => (64 + random.below(128)) / 64;
    const isSunny = time >= '09' && time < '16';
    const used = {
      mains: 3 * some(),
      roof: isSunny ? some() : 0,
      shed: isSunny ? some() : 0,
      barn: some(),
      cabin: isSunny ? -some() : some(),
      well: day < 2 ? 20 * some() : 0,
    };
    let rate = time >= '22:30' || time < '06:00' ? night : base;
    if (name.startsWith('S') && time >= '02:30' && time < '23:00') rate = weekend;
    if (!name.startsWith('S') && day === 0 && time >= '16:00' && time < '19:15') rate = peak;
    if (day >= 4) rate = (name === 'Tue' ? 0.01 : fee) + (1.19 * quarterly) / 1_000;
    const [once, monthDays] = [Number(time === '00:00'), /-(04|06|09|11)-/.test(date) ? 30 : 31];
    const earned = day < 4 ? paid : hourly / 100 - 0.005;
    const bill = {
      mains: used.mains * rate + (once * (day < 4 ? 12.5 : 15)) / monthDays,
      roof: -used.roof * earned,
      shed: -used.shed * earned,
      barn: used.barn * rate,
      cabin:
        day < 4
          ? used.cabin * (isSunny ? quarterly / 1_000 : fee + hourly / 100) + once * 0.45
          : used.cabin * (isSunny ? paid : base),
      well: used.well * 0.0021 + once * 0.2,
    };
    for (const device of Object.keys(totals) as (keyof typeof totals)[]) {
      totals[device] += used[device];
      costs[`${device} ${date}`] = (costs[`${device} ${date}`] ?? 0) + bill[device];
    }
  }
}
