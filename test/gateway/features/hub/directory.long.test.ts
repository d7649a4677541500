import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { StateSender } from '../../../../core/hub/state-sender.ts';
import { sweep } from '../../../support/tier.ts';
import { ABOUT, TestHub } from './directory-fixture.ts';

const DEVICE = { state: 'online', staleAfterMs: 240_000, types: { temperature: 'number' } };
const ALERT = { rule: 'warm', device: 'cold', sinceMs: 1, isSilenced: false, severity: 'critical', text: 'Too warm' };

it.each(sweep([1, 2], [1, 2, 3, 4, 5]))(
  'converges through lost requests, restarts and a restored hub (seed %i)',
  (seed) => {
    const random = seededRandom(`state-${seed}`);
    const items = new Map([['about', JSON.stringify(ABOUT)]]);
    let [hub, sender] = [new TestHub(), new StateSender()];
    for (let round = 0; round < 40; round++) {
      const isRestored = random.below(5) === 0;
      for (let step = 0; step < 15; step++) {
        const key = `device/d${random.below(12)}`;
        if (random.below(3) === 0) items.delete(key);
        else items.set(key, JSON.stringify({ ...DEVICE, label: `L${random.below(2)}` }));
        if (random.below(15) === 0) sender = new StateSender();
        if (isRestored && random.below(8) === 0) hub = new TestHub();
        const piece = sender.next(items, random.below(400));
        const ack = piece && random.below(4) > 0 && hub.receive('shop', 'a', piece.body);
        if (ack && random.below(4) > 0) piece.onAck(ack);
      }
      for (let piece = sender.next(items, 300, isRestored ? {} : undefined); piece; piece = sender.next(items, 300))
        piece.onAck(hub.receive('shop', 'a', piece.body));
      const found = [...hub.directory.devices('shop')].map(([name, item]) => [`device/${name}`, JSON.stringify(item)]);
      expect(found.sort()).toEqual([...items].slice(1).sort());
      expect(hub.describe('shop').site.health).toBe('ok');
    }
  },
);

it('rates a site by its worst fact, and never as OK without a current state', () => {
  const hub = new TestHub();
  const site = () => hub.describe('shop').site;
  hub.admit('shop');
  expect(site().health).toBe('unknown');
  hub.report('shop', { 'device/cold': { ...DEVICE, state: 'silent', label: 'Cold\x1b[2Jroom' } });
  expect(site()).toMatchObject({ health: 'warning', offline: 1, headline: 'Cold [2Jroom is not reporting.' });
  hub.report('shop', { 'alert/1': ALERT });
  expect(site()).toMatchObject({ health: 'alert', devices: 0, headline: 'Too warm' });
  for (const [text, added, isAsFired] of [
    ['9 °C', ' (when it fired)'],
    ['9 °C (when the alert fired)', ''],
    ['9 °C, some time ago', '', true],
    ['Label (when the alert fired)', ' (when it fired)', false],
  ]) {
    hub.report('shop', { 'alert/1': { ...ALERT, value: 9, text, isAsFired } });
    expect(site().headline).toBe(`${text}${added}`);
  }
  expect(hub.report('shop', { 'alert/1': { ...ALERT, sinceMs: 1e300 } })).toBe(true);
  expect(site()).toMatchObject({ health: 'warning', headline: expect.stringContaining('cannot read') });
  hub.report('shop');
  hub.clock.advance(200_000);
  expect(site()).toMatchObject({ health: 'silent', isStale: true });
  hub.nodes.noteContact('shop', 'a');
  expect(site().health).toBe('unknown');
  hub.clock.setWallMs(hub.clock.wallMs() - 86_400_000);
  hub.restart();
  expect(site().health).toBe('silent');
});

it('is not OK while the hub lacks readings or edits', () => {
  const hub = new TestHub();
  hub.report('shop', { about: { ...ABOUT, isSendingHistory: true } });
  expect(hub.describe('shop').site).toMatchObject({ health: 'warning', headline: expect.stringContaining('edits') });
  hub.report('shop');
  const healths = [{ missing: 2 }, { backlog: 2 }, { sent: 2 }].map((figures) => {
    hub.nodes.apply('shop', 'a', { set: [], figures });
    return hub.describe('shop').site.health;
  });
  expect(healths).toEqual(['warning', 'warning', 'ok']);
});

it('merges both sides of a partition, and forgets a node that was lost and then removed', () => {
  const hub = new TestHub();
  const silent = { ...DEVICE, state: 'silent' };
  hub.report('shop', { 'device/x': DEVICE, 'device/y': silent });
  hub.report('shop', { 'device/x': silent, 'device/y': DEVICE, 'alert/1': ALERT }, 'b');
  expect(hub.describe('shop').site).toMatchObject({ devices: 2, offline: 0, firing: 1 });
  hub.clock.advance(31_000);
  hub.report('shop', { 'device/x': DEVICE });
  expect(hub.describe('shop')).toMatchObject({
    site: { devices: 1, firing: 0 },
    problems: ['b does not reach the hub.'],
  });
  hub.report('shop', { about: { ...ABOUT, nodes: ['a'] } });
  expect(hub.describe('shop')).toMatchObject({ site: { health: 'ok' }, nodes: [{ node: 'a' }] });
});

it('shows the same on another node of the hub, and after a restart', () => {
  const hub = new TestHub();
  const peer = new TestHub(hub.clock, 'hub/b');
  peer.admit('shop');
  for (const items of [{ 'device/x': DEVICE, 'alert/1': ALERT }, { 'device/y': DEVICE }]) {
    hub.clock.advance(40_000);
    hub.report('shop', items);
    peer.state.join(hub.state.since(peer.state.vector()));
    hub.restart();
    expect(peer.describe('shop')).toEqual(hub.describe('shop'));
    expect(peer.describe('shop').site).toMatchObject({ devices: 1, isStale: false });
  }
});

it('limits the nodes and the state of one site', () => {
  const hub = new TestHub();
  for (let node = 0; node < 40; node++) hub.report('shop', {}, `n${node}`);
  expect(hub.nodes.of('shop')).toHaveLength(16);
  const large = { ...DEVICE, guessed: Array(90).fill('x'.repeat(300)) };
  const items = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`device/d${at}`, large]));
  expect(() => hub.report('shop', items)).toThrow(/may take/);
  expect(hub.directory.devices('shop').size).toBe(0);
});

it("counts removed items against a site's limit until they are pruned", () => {
  const hub = new TestHub();
  const large = { ...DEVICE, guessed: Array(90).fill('x'.repeat(300)) };
  const many = (prefix: string, length: number, item: object) =>
    Object.fromEntries(Array.from({ length }, (_, at) => [`device/${prefix}${at}`, item]));
  hub.report('shop', many('d', 890, large), 'b');
  hub.report('shop', many('x', 1_500, DEVICE));
  expect(() => hub.report('shop', many('y', 1_500, DEVICE))).toThrow(/may take/);
  expect(hub.report('shop')).toBe(true);
});

it('warns unless exactly one node holds the floating address', () => {
  const hub = new TestHub();
  const headline = (...nodes: boolean[]) => {
    for (const [at, holdsAddress] of nodes.entries())
      hub.report('shop', { about: { ...ABOUT, holdsAddress } }, `n${at}`);
    return hub.describe('shop').site.headline;
  };
  expect(headline(false, false)).toContain('No node');
  expect(headline(true, true)).toContain('Several');
  expect(headline(false, true)).toBeUndefined();
});
