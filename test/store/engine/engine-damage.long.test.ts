import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { useEncryption } from '../../../core/base/encryption/index.ts';
import { codeOf } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import { type Job, perform } from '../../../store/engine/maintenance/index.ts';
import { newKeyFile } from '../../support/encryption.ts';
import { eventually } from '../../support/eventually.ts';
import { PowerCutFs } from '../../support/power-cut-fs.ts';
import { SEED } from '../../support/seed.ts';
import { firstOf, sweep } from '../../support/tier.ts';
import { tempFolder } from '../servers.ts';
import { contentsOf, type Model, openHere } from './engine-support.ts';

const FLIPS = Number(process.env['LATTICE_FLIPS'] ?? sweep(20, 150));
const MS_PER_FLIP_MAX = 500;
const CUTS = 60;

let folder: ReturnType<typeof tempFolder>;
let engine: Engine | undefined;

beforeEach(() => {
  folder = tempFolder();
});
afterEach(async () => {
  await engine?.close().catch(() => {});
  folder.remove();
});

const lines = (from: number, count: number): Buffer =>
  Buffer.from(
    Array.from({ length: count }, (_, n) => {
      const at = from + n;
      return `reading,device=d${at % 7} v=${at / 10},seq=${at}i,state="s${at % 5}" ${1_760_000_000_000_000_000n + BigInt(at)}`;
    }).join('\n'),
  );

const write = (to: Engine, from: number, count: number) =>
  to.write({ database: 'db', body: lines(from, count), stampUnitNs: 1n });

/** The numbers of the surviving points. Asserts that each is unchanged. */
function numbersIn(model: Model): Set<number> {
  const numbers = new Set<number>();
  for (const [key, points] of model) {
    for (const [time, fields] of points) {
      const at = Number(time - 1_760_000_000_000_000_000n);
      const isSame = fields['v'] === at / 10 && fields['seq'] === at && fields['state'] === `s${at % 5}`;
      // Compare by hand, because expect() is too slow for thousands of points after each damage.
      if (!isSame || key !== `reading,device=d${at % 7}`) expect.fail(`${key} has ${inspect(fields)} at ${time}`);
      numbers.add(at);
    }
  }
  return numbers;
}

describe('a store whose files were damaged', () => {
  test.each(firstOf([false, true]))(
    `loses nothing to a flipped bit in any file (encrypted: %s, seed ${SEED})`,
    {
      timeout: 60_000 + FLIPS * MS_PER_FLIP_MAX,
    },
    async (isEncrypted) => {
      if (isEncrypted) await useEncryption({ dataDir: folder.path, encryptionKeyFile: newKeyFile() });
      const random = seededRandom(SEED);
      const whole = join(folder.path, 'whole');
      engine = await openHere(whole);
      await engine.createDatabase('db');
      for (let part = 0; part < 3; part++) {
        await write(engine, part * 1_000, 1_000);
        await engine.check();
      }
      for (let part = 30; part < 40; part++) await write(engine, part * 100, 100);
      await engine.close();
      const files = readdirSync(whole, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => join(entry.parentPath, entry.name).slice(whole.length))
        .filter((path) => statSync(whole + path).size > 0);
      for (let flip = 0; flip < FLIPS; flip++) {
        const copy = join(folder.path, 'copy');
        cpSync(whole, copy, { recursive: true });
        const path = files[random.below(files.length)] as string;
        const content = readFileSync(copy + path);
        const bit = random.below(content.length * 8);
        content[bit >> 3] = (content[bit >> 3] as number) ^ (1 << (bit & 7));
        writeFileSync(copy + path, content);
        engine = await openHere(copy);
        const where = `bit ${bit} of ${path}`;
        expect(numbersIn(contentsOf(engine)).size, where).toBe(4_000);
        expect(engine.damage.losses(), where).toEqual([]);
        await write(engine, 5_000, 1);
        expect(numbersIn(contentsOf(engine)).has(5_000), where).toBe(true);
        await engine.close();
        rmSync(copy, { recursive: true });
      }
    },
  );

  test('keeps its points when its catalogue is read externally while it runs', async () => {
    const path = join(folder.path, 'data');
    engine = await openHere(path);
    await engine.createDatabase('db');
    await write(engine, 0, 100);
    await engine.check();
    const reader = new DatabaseSync(join(path, 'catalogue.db'));
    reader.prepare('SELECT * FROM series').all();
    await write(engine, 100, 100);
    await engine.check();
    reader.close();
    await engine.close();
    // Simulate a trimmed log.
    rmSync(join(path, 'log'), { recursive: true });
    engine = await openHere(path);
    expect(numbersIn(contentsOf(engine)).size).toBe(200);
    expect(engine.stats().damaged).toBe(0);
  });

  test('does not start without its catalogue, and keeps its points until it is restored', async () => {
    const path = join(folder.path, 'data');
    engine = await openHere(path);
    await engine.createDatabase('db');
    await write(engine, 0, 100);
    await engine.check();
    await engine.close();
    const away = join(folder.path, 'catalogue.db');
    cpSync(join(path, 'catalogue.db'), away);
    for (const name of ['catalogue.db', 'catalogue.db.copy']) rmSync(join(path, name));
    for (let start = 0; start < 2; start++) {
      expect(codeOf(await openHere(path).catch((error: unknown) => error))).toBe('REFUSED_FOR_SAFETY');
    }
    // Simulate a trimmed log.
    rmSync(join(path, 'log'), { recursive: true });
    cpSync(away, join(path, 'catalogue.db'));
    engine = await openHere(path);
    expect(numbersIn(contentsOf(engine)).size).toBe(100);
  });

  test.each([false, true])(
    'keeps merged points when the thread that recorded them died (closed at once: %s)',
    async (isClosed) => {
      const path = join(folder.path, 'data');
      const clock = new VirtualClock();
      let hasDied = false;
      const run = async (job: Job) => {
        const result = await perform(job);
        const isMerge = job.type === 'seal' && job.changes.some(([name]) => name === 'dropFile');
        if (!isMerge || hasDied) return result;
        hasDied = true;
        throw new Error('the thread ended with code 1');
      };
      engine = await openHere(path, { clock, helper: () => ({ run, close: async () => {}, abandon: async () => {} }) });
      await engine.createDatabase('db');
      for (let part = 0; part < 3; part++) {
        await write(engine, part * 100, 100);
        await engine.check();
      }
      const compacted = engine.compact().catch(() => {});
      await eventually(() => expect(hasDied).toBe(true));
      await new Promise((resolve) => setImmediate(resolve));
      if (!isClosed) {
        clock.advance(5_000);
        await compacted;
        expect(numbersIn(contentsOf(engine)).size).toBe(300);
      }
      await engine.close();
      engine = await openHere(path);
      expect(numbersIn(contentsOf(engine)).size).toBe(300);
      expect(engine.stats().damaged).toBe(0);
    },
  );

  test('does not resurrect deleted points that were flushed twice because the thread died in between', async () => {
    const path = join(folder.path, 'data');
    const clock = new VirtualClock();
    let hasDied = false;
    const run = async (job: Job) => {
      const result = await perform(job);
      if (hasDied || result.files.length === 0) return result;
      hasDied = true;
      throw new Error('the thread ended with code 1');
    };
    engine = await openHere(path, { clock, helper: () => ({ run, close: async () => {}, abandon: async () => {} }) });
    await engine.createDatabase('db');
    await write(engine, 0, 100);
    await engine.check().catch(() => {});
    expect(hasDied).toBe(true);
    clock.advance(5_000);
    await eventually(() => (engine as Engine).check());
    const series = engine.database('db')?.defaultPolicy?.measurement('reading')?.series() ?? [];
    await engine.deleteRange('db', 'reading', series, 0n, 1_760_000_000_000_000_049n);
    for (let part = 1; part < 3; part++) {
      await write(engine, part * 100, 100);
      await engine.compact();
    }
    await engine.check();
    expect(numbersIn(contentsOf(engine)).size).toBe(250);
    await engine.close();
    engine = await openHere(path);
    expect(numbersIn(contentsOf(engine)).size).toBe(250);
  });

  test('keeps writes to a database that it could not record at first', async () => {
    const fs = new PowerCutFs();
    engine = await openHere(join(folder.path, 'data'), { fs });
    fs.failing.writes = 1;
    await engine.createDatabase('db').catch(() => engine?.createDatabase('db'));
    await write(engine, 0, 100);
    await engine.close();
    engine = await openHere(join(folder.path, 'data'), { fs });
    expect(numbersIn(contentsOf(engine)).size).toBe(100);
  });

  test('has the points of a database whose creation record is unreadable', async () => {
    const path = join(folder.path, 'data');
    engine = await openHere(path);
    await engine.createDatabase('db');
    await engine.createPolicy('db', 'long', {});
    await write(engine, 0, 100);
    await engine.write({ database: 'db', policy: 'long', body: lines(0, 10), stampUnitNs: 1n });
    await engine.close();
    const log = join(path, 'log', readdirSync(join(path, 'log')).find((name) => name.endsWith('.log')) as string);
    const content = readFileSync(log);
    for (const made of ['createDatabase', 'createPolicy']) content.write('x', content.indexOf(made));
    writeFileSync(log, content);
    engine = await openHere(path);
    expect(numbersIn(contentsOf(engine)).size).toBe(100);
    expect(engine.database('db')?.policy('long')?.measurement('reading')?.series()).toHaveLength(7);
  });

  test('does not delete points written after a deletion when its log has lost its tail', async () => {
    const path = join(folder.path, 'data');
    engine = await openHere(path);
    await engine.createDatabase('db');
    await write(engine, 0, 100);
    const series = engine.database('db')?.defaultPolicy?.measurement('reading')?.series() ?? [];
    await engine.deleteRange('db', 'reading', series, 0n, 2n ** 62n);
    await write(engine, 0, 100);
    await engine.check();
    await engine.close();
    // Simulate a power cut, which leaves no end mark.
    rmSync(join(path, 'log/end-mark'));
    const log = join(path, 'log', readdirSync(join(path, 'log')).find((name) => name.endsWith('.log')) as string);
    truncateSync(
      log,
      readFileSync(log).findLastIndex((byte) => byte !== 0),
    );
    engine = await openHere(path);
    expect(numbersIn(contentsOf(engine)).size).toBe(100);
    await write(engine, 100, 100);
    await engine.close();
    engine = await openHere(path);
    expect(numbersIn(contentsOf(engine)).size).toBe(200);
  });

  test(`has what came before the place where its log was cut off (seed ${SEED})`, async () => {
    const random = seededRandom(SEED);
    const whole = join(folder.path, 'whole');
    engine = await openHere(whole);
    await engine.createDatabase('db');
    for (let at = 0; at < 100; at++) await write(engine, at, 1);
    await engine.close();
    const log = readdirSync(join(whole, 'log')).find((name) => name.endsWith('.log')) as string;
    for (let cut = 0; cut < CUTS; cut++) {
      const copy = join(folder.path, 'copy');
      cpSync(whole, copy, { recursive: true });
      const path = join(copy, 'log', log);
      truncateSync(path, random.below(statSync(path).size));
      engine = await openHere(copy);
      const found = [...numbersIn(contentsOf(engine))].sort((a, b) => a - b);
      expect(found).toEqual(found.map((_, at) => at));
      await engine.close();
      rmSync(copy, { recursive: true });
    }
  });

  test(`has everything that was acknowledged before a power cut (seed ${SEED})`, async () => {
    const random = seededRandom(SEED);
    const fs = new PowerCutFs();
    engine = await openHere(join(folder.path, 'data'), { fs });
    await engine.createDatabase('db');
    const acknowledged: number[] = [];
    for (let at = 0; at < 50; at++) {
      await write(engine, at, 1);
      acknowledged.push(fs.journal.length);
    }
    await engine.close();
    for (let cut = 0; cut < CUTS; cut++) {
      const steps = random.below(fs.journal.length + 1);
      const after = fs.cutAfter(steps, 'some', random);
      engine = await openHere(join(folder.path, 'data'), { fs: after });
      const found = numbersIn(contentsOf(engine));
      for (const [at, step] of acknowledged.entries()) if (step <= steps) expect(found.has(at)).toBe(true);
      await engine.close();
    }
  });
});
