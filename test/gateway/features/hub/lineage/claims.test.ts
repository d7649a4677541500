import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { codeOf } from '../../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { DAY_MS, HOUR_MS } from '../../../../../core/base/time/units.ts';
import {
  type Claim,
  decodeAdmission,
  decodeClaim,
  encodeAdmission,
  encodeClaim,
} from '../../../../../core/hub/claim.ts';
import { Claims } from '../../../../../gateway/features/hub/lineage/claims.ts';
import { SEED } from '../../../../support/seed.ts';

const MINUTE_MS = 60_000;
const SHOP = { name: 'shop', id: 'first' };

function setUp() {
  const leaves = new Map<string, unknown>();
  const doc = {
    read: (leaf: string) => leaves.get(leaf),
    write: (leaf: string, value: unknown) => leaves.set(leaf, structuredClone(value)),
    entries: (prefix: string) => [...leaves].filter(([leaf, value]) => value && leaf.startsWith(prefix)),
  };
  const time = { ms: 0, offsetMs: Date.UTC(2030, 0) };
  const clock = { monotonicMs: () => time.ms, wallMs: () => time.ms + time.offsetMs };
  const claims = new Claims(doc as never, clock as never);
  const where = { run: 'r', place: 'pi', lock: 'boot', intervalMs: MINUTE_MS, hasExternalStore: false };
  const pi: Claim = { installation: 'first', gaps: [], position: 0, sitePosition: 0, ...where };
  /**
   * Advances time by a minute, then asks the hub to admit `node` as part of the site `member`: first with its full `claim`, then with a
   * renewal. Returns 'admitted' if the hub accepts both.
   */
  function call(claim: Claim, node = 'g1', member = SHOP): string {
    time.ms += MINUTE_MS;
    claim.run = claim.lock;
    try {
      const { position, identity } = claims.admit(member, node, claim);
      Object.assign(claim, { position, sitePosition: position }, identity);
      claims.admit(member, node, { run: claim.run, position });
      return 'admitted';
    } catch (error) {
      return codeOf(error);
    }
  }
  call(pi);
  return { claims, leaves, time, clock, pi, call };
}

it('refuses a clone that looks like the same machine, also after the original has stopped', () => {
  const { claims, time, pi, call } = setUp();
  const clone = { ...pi, lock: 'other' };
  expect([pi, clone, pi, clone].map((one) => call(one))).toEqual(['admitted', 'HUB_CHECKING', 'admitted', 'HUB_COPY']);
  expect(claims.rival).toBe('copy');
  time.ms += 30 * DAY_MS;
  expect(claims.rival).toBeUndefined();
  expect(call(clone)).toBe('HUB_COPY');
  expect(call(clone, 'g1', { ...SHOP, id: 'second' })).toBe('admitted');
});

it.each([0, -DAY_MS])(
  'admits a moved site after a wait, and then refuses the old machine (clock step %i)',
  (stepMs) => {
    const { claims, time, pi, call } = setUp();
    const moved = { ...pi, place: 'nuc', lock: 'other' };
    time.offsetMs += stepMs;
    expect(Array.from({ length: 6 }, () => call(moved)).indexOf('admitted')).toBe(stepMs ? 5 : 4);
    expect(claims.branches.current).toMatchObject({ others: [], shared: [] });
    expect([pi, moved, pi].map((one) => call(one))).toEqual(['HUB_CHECKING', 'admitted', 'HUB_COPY']);
  },
);

it('admits a replaced node once it has a new position from its peer', () => {
  const { claims, pi, call } = setUp();
  expect(call({ ...pi, position: 0, place: 'second', lock: 'second' }, 'g2')).toBe('admitted');
  const replaced = { ...pi, position: 0, place: 'third', lock: 'third' };
  expect([call(replaced, 'g2'), call(pi)]).toEqual(['HUB_CHECKING', 'admitted']);
  expect(call({ ...replaced, sitePosition: pi.position }, 'g2')).toBe('admitted');
  expect([claims.rival, claims.branches.current?.others]).toEqual([undefined, []]);
});

it("ends an installation's period after its last reading, if its clock was fast", () => {
  const { claims, clock, pi, call } = setUp();
  const lastMs = clock.wallMs() + 20_000;
  claims.branches.noteArrival('hub', claims.last, [lastMs]);
  call({ ...pi, installation: 'second', position: 0, sitePosition: 0 }, 'g1', { ...SHOP, id: 'second' });
  expect(claims.branches.current?.others).toEqual([[0, lastMs + 1]]);
});

it('gives a new installation the present, although the clock was once years ahead', () => {
  const { claims, time, clock, pi, call } = setUp();
  time.offsetMs += 2_000 * DAY_MS;
  call(pi);
  time.offsetMs -= 2_000 * DAY_MS;
  call({ ...pi, installation: 'second', position: 0, sitePosition: 0 }, 'g1', { ...SHOP, id: 'second' });
  expect(claims.branches.current).toMatchObject({
    others: [[0, clock.wallMs()]],
    shared: [[expect.any(Number), time.offsetMs + HOUR_MS]],
  });
});

it.each([false, true])(
  'shares an old backfill after a restore only if the store is external: %s',
  (hasExternalStore) => {
    const { claims, time, clock, pi, call } = setUp();
    const past = Array.from({ length: 5_000 }, (_, at) => clock.wallMs() - (at + 1) * HOUR_MS);
    claims.branches.noteArrival('hub', claims.last, past);
    const backups = Array.from({ length: 200 }, () => {
      time.ms += HOUR_MS;
      call(pi);
      claims.branches.noteArrival('hub', claims.last, [clock.wallMs() - HOUR_MS]);
      return { ...pi, hasExternalStore };
    });
    call(backups[20]!);
    expect(claims.branches.current!.shared[0]![0] < past[0]!).toBe(hasExternalStore);
  },
);

it('does not take a lost request for a restore of the hub', () => {
  const { claims, pi } = setUp();
  expect(claims.admit(SHOP, 'g1', { ...pi, position: claims.last }).isBehind).toBe(false);
  expect(claims.admit(SHOP, 'g1', { ...pi, position: claims.last + 1 }).isBehind).toBe(true);
});

it('keeps the branch that a hub stored for a site of 0.4.0, which has no positions', () => {
  const { claims, leaves, pi, call } = setUp();
  const [{ id }, again] = [claims.branches.current!, { ...SHOP, id: 'second' }];
  leaves.delete('=head.g1');
  leaves.set('=branch', { ...claims.branches.current, enrolment: again.id });
  const upgraded = { ...pi, installation: 'second', position: 0, sitePosition: 0 };
  expect([call(upgraded, 'g1', again), upgraded.installation, claims.branches.current?.id]).toEqual([
    'admitted',
    'first',
    id,
  ]);
});

it('protects every reading that the sender lacks, through restores, reinstallations and clock steps', () => {
  for (let seed = 0; seed < 10; seed++) {
    const [{ claims, time, clock, pi, call }, random] = [setUp(), seededRandom(`${SEED} ${seed}`)];
    let [site, member] = [{ claim: pi, readings: [] as number[] }, SHOP];
    const [backups, atHub] = [[structuredClone(site)], [] as number[]];
    for (let step = 0; step < 200; step++) {
      const event = random.below(40);
      time.ms += random.below(6 * HOUR_MS);
      if (event < 3) backups.push(structuredClone(site));
      if (event === 3) site = structuredClone(backups[random.below(backups.length)]!);
      if (event === 4) time.offsetMs += random.below(4 * DAY_MS) - 2 * DAY_MS;
      if (event === 5) {
        member = { ...SHOP, id: `e${step}` };
        site = { claim: { ...pi, installation: member.id, gaps: [], position: 0, sitePosition: 0 }, readings: [] };
      }
      expect(call(site.claim, 'g1', member)).toBe('admitted');
      const atMs = clock.wallMs() - random.below(2) * random.below(100 * DAY_MS);
      claims.branches.noteArrival('hub', claims.last, [atMs]);
      for (const all of [site.readings, atHub]) all.push(atMs);
      const { shared } = claims.branches.current!;
      const open = atHub.filter(
        (ms) => !site.readings.includes(ms) && !shared.some(([from, to]) => ms >= from && ms < to),
      );
      expect(open, `seed ${seed}, step ${step}`).toEqual([]);
    }
  }
});

it('reads what it writes', async () => {
  const position = fc.integer({ min: 0, max: 9e12 });
  const identity = fc.record({ installation: fc.uuid(), gaps: fc.array(fc.tuple(position, position)) });
  await fc.assert(
    fc.property(fc.record({ position, identity, isBehind: fc.boolean(), isContested: fc.boolean() }), (admission) => {
      expect(decodeAdmission(encodeAdmission(admission))).toEqual(admission);
      const renewal = { run: '00ff00ff00ff', position: admission.position };
      for (const claim of [renewal, { ...setUp().pi, ...admission.identity }])
        expect(decodeClaim(encodeClaim(claim))).toEqual(claim);
    }),
  );
});
