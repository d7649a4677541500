import { expect, it } from 'vitest';
import {
  type BrokerRecord,
  BrokerState,
  type Session,
  SnapshotLoader,
  snapshotFrames,
  trimKnown,
} from '../../../../broker/persistence/state/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { cases } from '../../../support/tier.ts';
import { BOUNDS } from '../../support/store.ts';

const clientId = 'c';
const BEGIN = { kind: 'moveBegin', clientId, from: 'x', subscriptions: [], incoming: [], inflight: [], known: [] };

/** One broker's copy of a session. */
class Copy {
  #state = new BrokerState('b', BOUNDS);

  constructor() {
    this.apply({ kind: 'session', clientId, username: 'u' });
  }

  get session(): Session {
    return this.#state.sessions.get(clientId) as Session;
  }

  apply(record: BrokerRecord): void {
    this.#state.apply(this.#state.position + 1, JSON.parse(JSON.stringify(record)));
  }

  merge({ session: { subscriptions, removed = new Map() } }: Copy): void {
    this.apply({ ...BEGIN, subscriptions: [...subscriptions.values()], removed: [...removed] } as BrokerRecord);
  }

  restart(): void {
    const frames = [...snapshotFrames(this.#state)];
    this.#state = new BrokerState('b', BOUNDS);
    const loader = new SnapshotLoader(this.#state);
    for (const frame of frames) loader.add(JSON.parse(JSON.stringify(frame)));
  }
}

it("merges copies into the subscriptions of the client's last requests, in any order and across restarts", () => {
  for (let seed = 0; seed < cases(1_000); seed++) {
    const random = seededRandom(`session merge/${seed}`);
    const copies = [new Copy(), new Copy(), new Copy()];
    const any = (): Copy => copies[random.below(copies.length)] as Copy;
    const model = new Map<string, number>();
    for (let stampMs = 1; stampMs <= 12; stampMs++) {
      const copy = any();
      if (random.below(2) === 0) copy.merge(any());
      for (let left = random.below(4); left > 0; left--) {
        const [topic, qos] = [`t/${random.below(3)}`, random.below(3) as 0 | 1 | 2];
        if (random.below(2) === 0) {
          model.set(topic, qos);
          copy.apply({ kind: 'subscribe', clientId, subscriptions: [{ topic, qos, stampMs }] });
        } else {
          model.delete(topic);
          copy.apply({ kind: 'unsubscribe', clientId, filters: [topic], stampMs });
        }
      }
      if (random.below(4) === 0) any().restart();
    }
    const last = any();
    for (const copy of copies) last.merge(copy);
    const merged = new Map([...last.session.subscriptions.values()].map(({ topic, qos }) => [topic, qos]));
    expect(merged, `seed ${seed}`).toEqual(model);
  }
});

it('shares one limit among the sessions that wait for a broker, and forgets the oldest ids', () => {
  const sessions = [10, 200_000, 200_000].map((length) => ({
    move: { known: new Set(Array.from({ length }, (_, nth) => `=${nth}`)) },
  })) as Session[];
  expect(trimKnown(sessions)).toBe(400_010 - 262_144);
  expect(sessions.map(({ move }) => move?.known.size)).toEqual([10, 131_067, 131_067]);
  expect(sessions.map(({ move }) => [...(move?.known ?? [])].at(-1))).toEqual(['=9', '=199999', '=199999']);
});
