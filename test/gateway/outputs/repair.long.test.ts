import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  type RepairCounts,
  type RepairSide,
  repair,
  repairSide,
  storeTargetSchema,
} from '../../../gateway/outputs/index.ts';
import {
  ask,
  PASSWORD,
  sendLines,
  startEmbedded,
  startInfluxd,
  type TestServer,
  USERNAME,
} from '../../store/servers.ts';
import { describeWithPeers } from '../../support/peers.ts';

const DAY_S = 86_400;
/** The length of the test data: more days than repair compares in one pass. */
const DAYS = 9;
const START_S = Math.floor(Date.now() / 1_000 / DAY_S) * DAY_S - DAYS * DAY_S;
const END_MS = (START_S + DAYS * DAY_S) * 1_000;

/** Ten devices report every 15 minutes on days 1, 5 and 9, with every field type and integers above 2^53. */
function linesOf(seed: string): string[] {
  const random = seededRandom(seed);
  const lines: string[] = [];
  for (let second = START_S; second < START_S + DAYS * DAY_S; second += 900) {
    if (Math.floor((second - START_S) / DAY_S) % 4 !== 0) continue;
    for (let device = 0; device < 10; device++) {
      const fields = [`t=${(random.next() * 40).toFixed(3)}`, `n=${9_007_199_254_740_993n + BigInt(second)}i`];
      if (random.below(4) === 0) fields.push(`s="it's ${random.below(9)}"`, `b=${random.below(2) === 0}`);
      lines.push(
        `reading,device=d\\ ${device},site=home ${fields.join(',')} ${second}${String(device).padStart(9, '0')}`,
      );
    }
  }
  return lines;
}

const everything = async ({ url }: TestServer): Promise<string> =>
  (await ask(url, { q: 'SELECT * FROM reading GROUP BY *; SHOW FIELD KEYS', db: 'lattice', epoch: 'ns' })).text;

function suite(name: string, start: () => Promise<TestServer>): void {
  describe(`repair, ${name}`, () => {
    let from: TestServer;
    let to: TestServer;
    let sides: RepairSide[];
    const lines = linesOf('1');

    beforeEach(async () => {
      [from, to] = await Promise.all([startEmbedded(), start()]);
      await ask(from.url, { q: 'CREATE RETENTION POLICY "1m" ON lattice DURATION 10000h REPLICATION 1' });
      sides = [from, to].map(({ url }) => {
        const config = storeTargetSchema.parse({ url, username: USERNAME, password: PASSWORD });
        return repairSide(config, { clock: systemClock }) as RepairSide;
      });
      expect((await sendLines(from.url, 'lattice', lines.join('\n'))).status).toBe(204);
    });
    afterEach(async () => {
      await Promise.all(sides.map((side) => side.close()));
      await Promise.all([from.stop(), to.stop()]);
    });

    const run = (changes: object = {}): Promise<RepairCounts> =>
      repair(sides[0] as RepairSide, sides[1] as RepairSide, {
        clock: systemClock,
        signal: new AbortController().signal,
        fence: { scope: 'test', token: 1 },
        span: [0, END_MS] as const,
        ...changes,
      });

    it('fills an empty store, and then finds nothing to do', async () => {
      const told: number[] = [];
      const counts = await run({ onProgress: ({ copied }: RepairCounts) => told.push(copied) });
      expect(counts).toMatchObject({ copied: lines.length, refused: 0 });
      expect(told.at(-1)).toBe(lines.length);
      expect(await everything(to)).toBe(await everything(from));
      expect(await run()).toMatchObject({ differed: 0, copied: 0 });
    });

    it('copies a measurement that has the name of a view', async () => {
      await run();
      const [tags, timeNs] = [{ site: 'home', device: 'd 0' }, BigInt(START_S) * 1_000_000_000n];
      const point = { measurement: 'lattice_value', tags, fields: { value: 7 }, timeNs };
      await sides[0]!.writeTo([point], { fence: { scope: 'test', token: 1 } });
      expect(await run()).toMatchObject({ copied: 1, refused: 0 });
      expect((await sides[1]!.query('SELECT value FROM lattice_value'))[0]?.values).toEqual([[START_S * 1_000, 7]]);
    });

    it('shares the work with a repair from the other end, and reports its days', async () => {
      let progress: object | undefined;
      const firstCopied = async (isOldestFirst: boolean): Promise<number> => {
        const [stop, times] = [new AbortController(), [] as number[]];
        const onCopied = (atMs: number): void => stop.abort(times.push(atMs));
        await expect(run({ isOldestFirst, onCopied, signal: stop.signal })).rejects.toBeDefined();
        return Math.floor((times[0]! / 1_000 - START_S) / DAY_S);
      };
      expect([await firstCopied(true), await firstCopied(false)]).toEqual([0, DAYS - 1]);
      const { copied } = await run({
        isOldestFirst: true,
        onProgress: (_: unknown, days: object) => (progress = days),
      });
      expect(copied).toBe(lines.length / 3);
      const days = start === startEmbedded ? 1 : DAYS;
      expect(progress).toEqual({ done: days, total: days });
    });

    it('copies the last day before expiry only to an embedded store', async () => {
      await ask(from.url, { q: 'ALTER RETENTION POLICY autogen ON lattice DURATION 20d' });
      // The first two readings of each device have expired.
      const clock = { ...systemClock, wallMs: () => (START_S + 20 * DAY_S + 1_000) * 1_000 };
      expect((await run({ clock })).copied).toBe(lines.length - (start === startEmbedded ? 20 : lines.length / 3));
    });

    it('copies the hours that differ and no others', async () => {
      const isGone = (at: number): boolean => at === 17 || (at >= 1_000 && at < 1_003);
      await ask(to.url, { q: 'CREATE DATABASE lattice' });
      await sendLines(to.url, 'lattice', lines.filter((_, at) => !isGone(at)).join('\n'));
      // Overwrite one value in the source store only, as if the other store had been down.
      const line = lines[2_000] as string;
      const again = `${line.slice(0, line.indexOf(' t='))} t=99.5${line.slice(line.lastIndexOf(' '))}`;
      await sendLines(from.url, 'lattice', again);
      const counts = await run();
      // Each of the five hours that differ is copied whole for its device, which is four readings.
      expect(counts).toMatchObject({ differed: 5, copied: 20 });
      expect(await everything(to)).toBe(await everything(from));
    });

    it('only fills an hour in which the target has more, and converges once both directions have run', async () => {
      const write = ({ url }: TestServer, values: Record<number, number>) => {
        const rows = Object.entries(values).map(([ns, v]) => `m,site=home,device=x v=${v} ${START_S}00000000${ns}`);
        return sendLines(url, 'lattice', rows.join('\n'));
      };
      await ask(to.url, { q: 'CREATE DATABASE lattice' });
      await Promise.all([write(from, { 1: 1, 4: 4 }), write(to, { 2: 20, 3: 30, 4: 40 })]);
      for (const copied of [1, 4, 0, 0]) {
        expect(await run({ isWanted: (device: string) => device === 'x' })).toMatchObject({ copied });
        sides.reverse();
      }
      for (const side of sides)
        expect((await side.query('SELECT v FROM m'))[0]?.values.map(([, v]) => v)).toEqual([1, 20, 30, 40]);
    });

    it('copies large and non-integer numbers by their type', async () => {
      const line = `reading,device=large,site=home ns=1763800000000000017,t=-1e17 ${START_S}000000000`;
      expect((await sendLines(from.url, 'lattice', line)).status).toBe(204);
      const isWanted = (device: string): boolean => device === 'large';
      expect(await run({ isWanted })).toMatchObject({ copied: 1, refused: 0 });
      const { text } = await ask(to.url, { q: "SELECT ns, t FROM reading WHERE device = 'large'", db: 'lattice' });
      expect(text).toContain('1763800000000000000,-100000000000000000');
    });

    it('skips data that does not belong in the other store', async () => {
      await run({ isWanted: (device: string) => device === 'd 3' });
      const { text } = await ask(to.url, { q: 'SHOW SERIES', db: 'lattice' });
      expect(JSON.parse(text).results[0].series[0].values).toEqual([['reading,device=d\\ 3,site=home']]);
    });
  });
}

suite('from an embedded store to another', startEmbedded);
describeWithPeers('with influxd', ['influxd'], () => suite('from an embedded store to influxd', startInfluxd));
