import { expect, it } from 'vitest';
import { decodeDelta, encodeDelta } from '../../gateway/cluster/crdt/codec/index.ts';
import { type Place, State, type StateValue } from '../../gateway/cluster/crdt/core/index.ts';

const ROLE = { collection: 'device', key: 'home/meter', leaf: '=r.grid' };
const KIND = { ...ROLE, leaf: '=k.grid' };
const SLOT = { collection: 'input', key: 'homeassistant/meter/meter', leaf: '=0/m/grid' };
const READER = { device: 'meter', steps: [['value']], field: 'grid', type: 'number', config: 'sensor/grid' };

function replica(name: string, ...writes: [Place, StateValue | undefined][]): State {
  let nowMs = 1_000;
  const state = new State({ replica: `home/${name}~a`, stampMs: () => nowMs++ });
  for (const [place, value] of writes) state.write(place, value);
  return state;
}
const decoded = (state: State) => decodeDelta(encodeDelta(state.since(new Map())));

/** What a replica holds after reading the writes from a checkpoint. Reading them from a log or a peer must give the same. */
function upgraded(...writes: [Place, StateValue | undefined][]): State {
  const delta = decoded(replica('old', ...writes));
  const [restored, joined] = [replica('g1'), replica('g2')];
  restored.restore({ ...delta, vector: delta.to });
  joined.join(delta);
  expect(decoded(restored).entries).toEqual(decoded(joined).entries);
  expect(decoded(restored).entries).toEqual(restored.since(new Map()).entries);
  expect(restored.digest.groups()).toEqual(joined.digest.groups());
  return restored;
}

it("keeps a field's latest role, under one name", () => {
  expect(upgraded([KIND, 'net']).leaf(ROLE)?.value).toBe('net');
  const state = upgraded([ROLE, 'counter'], [KIND, 'daily']);
  expect([state.leaf(ROLE)?.value, state.sizes.entries]).toEqual(['daily', 1]);
  expect(upgraded([KIND, 'net'], [KIND, undefined]).leaf(ROLE)?.value).toBeUndefined();
});

it('keeps a newer role when an offline node brings an old one back', () => {
  const state = new State({ replica: 'home/g1~a', stampMs: () => 9_000 });
  state.write(ROLE, 'measurement');
  state.join(decoded(replica('old', [KIND, 'net'])));
  expect(state.leaf(ROLE)?.value).toBe('measurement');
});

it("gives a Home Assistant entity one role, also in its declaration's history", () => {
  const history = { ...SLOT, leaf: '=\u00000/m/grid' };
  const state = upgraded(
    [SLOT, { ...READER, kind: 'measurement' }],
    [history, [30, [10, { ...READER, kind: 'net' }], [20], [25, false]]],
  );
  expect(state.leaf(SLOT)?.value).toEqual({ ...READER, role: 'measurement' });
  expect(state.leaf(history)?.value).toEqual([30, [10, { ...READER, role: 'net' }], [20], [25, false]]);
});

it('leaves other values alone', () => {
  const values: [Place, StateValue][] = [
    [SLOT, false],
    [{ ...SLOT, leaf: '=\u00001/m/grid' }, [1, 'damaged', null]],
    [{ ...SLOT, leaf: '=meta/meter' }, { kind: 'x' }],
    [{ ...SLOT, key: 'esphome/meter/meter' }, { kind: 'x' }],
    [{ ...KIND, collection: 'edit' }, 'net'],
  ];
  const state = upgraded(...values);
  for (const [place, value] of values) expect(state.leaf(place)?.value).toEqual(value);
});
