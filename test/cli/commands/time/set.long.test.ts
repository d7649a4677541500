import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { timeTarget } from '../../../../cli/commands/time/set.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { TimeTarget } from '../../../../core/protocol/index.ts';
import { clockStatus, NEW_YEAR_MS } from '../../../support/clocks.ts';
import { CliSite } from '../../support/site.ts';

let site: CliSite;
let master: string | undefined;
let isReferenceHeard = true;
let asked: [string, TimeTarget][];

beforeAll(async () => {
  site = await CliSite.startOnTestClock((name) => ({
    status: () => {
      const { master: _, ...rest } = clockStatus();
      return master === undefined ? rest : { ...rest, master };
    },
    set: async (to) => {
      if (name !== master) throw new LatticeError('TIME_NOT_MASTER', `${master} is the master.`);
      if (to === 'reference' && !isReferenceHeard) throw new LatticeError('TIME_NO_REFERENCE', 'It has none.');
      asked.push([name, to]);
      return clockStatus({ master, ms: typeof to === 'number' ? to : NEW_YEAR_MS });
    },
  }));
});
afterAll(() => site?.stop());
beforeEach(() => {
  master = 'gateway-2';
  asked = [];
});

describe('lattice time set', () => {
  it('sets the time at the master, and audits it', async () => {
    const text = '2030-01-31T13:00:00+01:00';
    const set = await site.run('time set --yes', '--to', text);
    expect(set).toMatchObject({ code: 0, stdout: 'gateway-2 has set mesh time to 2030-01-31T12:00:00.000Z.\n' });
    const wall = await site.run('time set --yes --json', '--to', 'wall');
    expect(JSON.parse(wall.stdout)).toMatchObject({ master: 'gateway-2', ms: NEW_YEAR_MS });
    expect(asked).toEqual([
      ['gateway-2', Date.parse(text)],
      ['gateway-2', 'wall'],
    ]);
    const audit = await site.run('audit list');
    expect(audit.stdout).toMatch(/gateway-2 +time\.set +\{"by":"operator","to":1896091200000\}/);
  });

  it('does nothing without --yes, and exits with 4', async () => {
    const { code, stderr } = await site.run('time set', '--to', 'wall');
    expect(stderr).toMatch(/^REFUSED_FOR_SAFETY: .*backwards.*--yes/);
    expect(code).toBe(4);
    expect(asked).toEqual([]);
  });

  it('reports a refusal by the master', async () => {
    isReferenceHeard = false;
    const { code, stderr } = await site.run('time set --yes', '--to', 'reference');
    expect(stderr).toMatch(/^TIME_NO_REFERENCE: It has none\./);
    expect(code).toBe(1);
    expect((await site.run('audit list')).stdout).toMatch(/time\.set\.failed .*TIME_NO_REFERENCE/);
  });

  it('exits with 3 while there is no master', async () => {
    master = undefined;
    const { code, stderr } = await site.run('time set --yes', '--to', 'wall');
    expect(stderr).toMatch(/^COORDINATION_UNAVAILABLE: No time master is reachable/);
    expect(code).toBe(3);
  });

  it('shows help with examples and usage errors without a mesh', async () => {
    expect((await site.run('time set --help')).stdout).toContain('$ lattice time set --to reference --yes');
    const { code, stderr } = await site.run('time set --yes', '--to', 'noon');
    expect(stderr).toMatch(/^USAGE: Invalid time "noon"/);
    expect(code).toBe(2);
  });
});

describe('the time argument', () => {
  it.each<[string, TimeTarget]>([
    ['reference', 'reference'],
    ['wall', 'wall'],
    ['2030-01-31T12:00:00Z', Date.UTC(2030, 0, 31, 12)],
    ['2030-01-31T12:00:00.25-05:00', Date.UTC(2030, 0, 31, 17) + 250],
  ])('may be %s', (text, to) => expect(timeTarget(text)).toBe(to));

  it.each(['2030-01-31T12:00:00', '2030-01-31', '1999-12-31T23:59:59Z', '2030-02-30T00:00:00Z', '1767225600000', ''])(
    'may not be "%s"',
    (text) => expect(() => timeTarget(text)).toThrow(expect.objectContaining({ code: 'USAGE' })),
  );
});
