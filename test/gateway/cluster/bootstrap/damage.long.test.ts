import { existsSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { acknowledgeDamage, damageProblems } from '../../../../core/base/files/index.ts';
import type { Consensus } from '../../../../gateway/cluster/bootstrap/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { freePorts } from '../../../support/free-port.ts';
import { open } from './open.ts';

useFastClock();

const LOG = 'log/00000000000000000000.log';
const ALL = { a: 'value-a', b: 'value-b', c: 'value-c' };

let folder: string;
let members: { name: string; address: string; role: 'voter' | 'learner' }[];
const running = new Map<string, Consensus>();

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-agreement-'));
});
afterEach(async () => {
  for (const name of [...running.keys()]) await stop(name);
  rmSync(folder, { recursive: true, force: true });
});

async function start(name: string): Promise<Consensus> {
  const port = Number(members.find((member) => member.name === name)?.address.split(':')[1]);
  const names = members.map((member) => member.name);
  const gateway = await open(name, { driver: 'raft', listen: { port }, members }, names, join(folder, name));
  running.set(name, gateway);
  return gateway;
}

async function stop(name: string): Promise<void> {
  await running.get(name)?.stop();
  running.delete(name);
}

const dataOf = async ({ coordinator }: Consensus): Promise<object> => {
  const { keyValues } = await eventually(() => coordinator.range({ prefix: 'app/' }));
  return Object.fromEntries(keyValues.map(({ key, value }) => [key.slice(4), value]));
};

/** Starts g1, g2, … and writes the keys of ALL. Resolves with the last revision. */
async function site(...roles: ('voter' | 'learner')[]): Promise<number> {
  const ports = await freePorts(roles.length);
  members = roles.map((role, at) => ({ name: `g${at + 1}`, address: `127.0.0.1:${ports[at]}`, role }));
  const gateways = await Promise.all(members.map(({ name }) => start(name)));
  let revision = 0;
  for (const [key, value] of Object.entries(ALL)) {
    ({ revision } = await eventually(() => gateways[0]!.coordinator.put(`app/${key}`, value)));
  }
  for (const gateway of gateways) expect(await dataOf(gateway)).toEqual(ALL);
  return revision;
}

type Damage = (path: string) => void;
const flipAt =
  (where: string | number, mask = 2): Damage =>
  (path) => {
    const bytes = readFileSync(path);
    bytes[typeof where === 'number' ? where : bytes.indexOf(where)]! ^= mask;
    writeFileSync(path, bytes);
  };
const cutAt =
  (where: string | number): Damage =>
  (path) =>
    truncateSync(path, typeof where === 'number' ? where : readFileSync(path).indexOf(where));

function damageBoth(name: string, file: string, damage: Damage): void {
  for (const suffix of ['', '.mirror']) damage(join(folder, name, 'consensus', file + suffix));
}
const problemsOf = (name: string) => damageProblems(join(folder, name));

describe('the only gateway', () => {
  it('loses nothing to one damaged file after the other', async () => {
    await site('voter');
    const cases: [string, Damage][] = [
      [LOG, flipAt('value-b')],
      [LOG, cutAt('value-a')],
      // Changes the format version to 3.
      ['snapshot', flipAt(3)],
      ['snapshot', cutAt(40)],
      ['member', flipAt(0)],
      ['member', cutAt(0)],
    ];
    for (const [file, damage] of cases) {
      for (const suffix of ['.mirror', '']) {
        await stop('g1');
        damage(join(folder, 'g1', 'consensus', file + suffix));
        expect(await dataOf(await start('g1')), file + suffix).toEqual(ALL);
      }
    }
    expect(problemsOf('g1')).toEqual([]);
  });

  it.each([
    { file: LOG, damage: flipAt('value-b'), kept: { a: ALL.a, c: ALL.c }, lost: '1 of the logged changes' },
    { file: LOG, damage: cutAt('value-c'), kept: { a: ALL.a, b: ALL.b }, lost: 'the latest changes' },
    { file: 'snapshot', damage: flipAt(40), kept: ALL, lost: 'the snapshot' },
  ])('keeps the rest, and reports it once, when it loses $lost in both files', async ({ file, damage, kept, lost }) => {
    const revision = await site('voter');
    await stop('g1');
    damageBoth('g1', file, damage);
    const gateway = await start('g1');
    expect(await dataOf(gateway)).toEqual(kept);
    expect(problemsOf('g1')).toEqual([
      {
        code: 'RAFT_STORAGE_DAMAGED',
        reason: expect.stringContaining(`Lost: ${lost}.`),
        subject: { file: join(folder, 'g1/consensus'), lost: expect.stringContaining(lost) },
      },
    ]);
    expect((await gateway.coordinator.put('app/d', 'new')).revision).toBeGreaterThan(revision + 1);

    await stop('g1');
    acknowledgeDamage(join(folder, 'g1'));
    expect(await dataOf(await start('g1'))).toEqual({ ...kept, d: 'new' });
    expect(problemsOf('g1')).toEqual([]);
  });
});

describe('a gateway with peers, whose log is damaged in both files', () => {
  const idOf = (name: string): number => Number(readFileSync(join(folder, name, 'consensus/member'), 'utf8'));

  async function expectHealed(name: string, role: string): Promise<void> {
    const gateway = running.get(name) as Consensus;
    await eventually(() => gateway.coordinator.put('app/d', 'new'));
    for (const each of running.values()) expect(await dataOf(each)).toEqual({ ...ALL, d: 'new' });
    expect(gateway.failure).toBeUndefined();
    expect((await gateway.status()).members.find((member) => member.name === name)?.role).toBe(role);
    expect(idOf(name)).toBe(members.length + 1);
  }

  it('does not help a stale peer to a quorum, and then rejoins under a new id', async () => {
    await site('voter', 'voter', 'voter');
    await stop('g3');
    await eventually(() => running.get('g1')!.coordinator.put('only-on-g1-and-g2', 'acknowledged'));
    await Promise.all([stop('g1'), stop('g2')]);
    damageBoth('g2', LOG, cutAt('only-on'));
    const [damaged, stale] = [await start('g2'), await start('g3')];
    expect(codeOf(damaged.failure)).toBe('RAFT_STORAGE_DAMAGED');
    await expect(stale.coordinator.put('x', '1', { timeoutMs: 2_000 })).rejects.toThrow();
    expect(existsSync(join(folder, 'g2', 'consensus', LOG))).toBe(true);

    await start('g1');
    await expectHealed('g2', 'voter');
    expect((await damaged.coordinator.get('only-on-g1-and-g2'))?.value).toBe('acknowledged');
    expect(members.flatMap(({ name }) => problemsOf(name))).toEqual([]);
  });

  it.each([
    { own: 'learner', other: 'voter', reports: 0 },
    { own: 'voter', other: 'voter', reports: 0 },
    { own: 'voter', other: 'learner', reports: 1 },
  ] as const)('heals as a $own from a single $other', async ({ own, other, reports }) => {
    await site(other, own);
    await stop('g2');
    damageBoth('g2', LOG, flipAt('value-b'));
    await start('g2');
    await expectHealed('g2', 'learner');
    expect([problemsOf('g1').length, problemsOf('g2').length]).toEqual([reports, 0]);
  });
});
