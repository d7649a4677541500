import { expect, it } from 'vitest';
import { DescriptionChanges } from '../../../../gateway/features/hub/description-changes.ts';
import { describeHistory } from '../../../../gateway/features/hub/eras.ts';
import { PastDescriptions } from '../../../../gateway/features/hub/past-descriptions.ts';
import { ABOUT, TestHub } from './directory-fixture.ts';

const meter = (more = {}) => ({
  state: 'online',
  staleAfterMs: 1,
  types: { used: 'number' },
  units: { used: 'Wh' },
  ...more,
});
const CHANGES = {
  unit: { 'device/meter': meter({ units: { used: 'L' } }) },
  kind: { 'device/meter': meter({ kinds: { used: 'daily' } }) },
  calibration: { 'device/meter': meter({ calibrations: { used: [{ scale: 2, fromMs: 1 }] } }) },
  'time zone': { 'device/meter': meter(), about: { ...ABOUT, timeZone: 'Asia/Tokyo' } },
  'list of devices': {},
};

function setUp() {
  const [hub, opened] = [new TestHub(), [] as string[]];
  const { state, directory, nodes } = hub;
  const shared: ConstructorParameters<typeof PastDescriptions>[0] = {
    state,
    write: (place, value) => void state.write(place, value),
  };
  const changes = new DescriptionChanges({ shared, directory, nodes, past: new PastDescriptions(shared) });
  function report(items: Record<string, unknown>, id = 'd1', node = 'a') {
    hub.report('shop', items, node);
    changes.note('shop', () => opened[opened.push(id) - 1]!);
  }
  function meaningAt(atMs: number) {
    const history = describeHistory('shop', directory.descriptions('shop'));
    const view = history.asOf?.(atMs, 'meter') ?? history;
    return [view.timeZone, view.device('meter')];
  }
  directory.enter('shop', { id: '1', installation: '1', others: [] });
  report({ 'device/meter': meter() });
  return { directory, changes, opened, report, meaningAt, before: meaningAt(50) };
}

it.each(Object.entries(CHANGES))('audits and undoes a change of the %s, also after a repair', (_, items) => {
  for (const installation of [undefined, '1', '2']) {
    const { directory, changes, opened, report, meaningAt, before } = setUp();
    report(items);
    expect(meaningAt(50)).not.toEqual(before);
    if (installation) directory.enter('shop', { id: '2', installation, others: [[0, 100]] });
    report(items);
    const present = meaningAt(150);
    changes.undo('shop', 'd1');
    expect([opened, meaningAt(50), meaningAt(150)]).toEqual([['d1'], before, installation === '2' ? present : before]);
  }
});

it('ignores states, labels and new devices, but not the units of a new node', () => {
  const { opened, report } = setUp();
  report({ 'device/meter': meter({ state: 'silent', label: 'Main' }), 'device/new': meter() });
  expect(opened).toEqual([]);
  report(CHANGES.unit, 'd1', 'b');
  expect(opened).toEqual(['d1']);
});

it('still undoes a change after a site has filled its room', () => {
  const { changes, report, meaningAt, before } = setUp();
  const merged = Array(90).fill('x'.repeat(300));
  for (let hour = 0; hour < 12; hour++) {
    const flood = Array.from({ length: 100 }, (_, at) => [
      `device/d${at}`,
      meter({ merged, units: { used: `${hour}` } }),
    ]);
    report({ 'device/meter': meter(), ...Object.fromEntries(flood) }, `h${hour}`);
  }
  expect([...changes.full]).toEqual(['shop']);
  report(CHANGES.unit);
  changes.undo('shop', 'd1');
  expect(meaningAt(50)).toEqual(before);
  for (let hour = 0; hour < 12; hour++) changes.drop('shop', `h${hour}`);
  report({});
  expect([...changes.full]).toEqual([]);
});
