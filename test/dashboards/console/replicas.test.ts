import { expect, it } from 'vitest';
import type { StateStatus } from '../../../core/protocol/index.ts';
import { Replicas } from '../../../dashboards/console/model/replicas.ts';
import type { GatewayRow } from '../../../dashboards/console/model/types.ts';

/** Returns a function that polls gateways a, b, c, … once and gives their verdicts. Null is a gateway that is down. */
function poller() {
  const replicas = new Replicas();
  let nowMs = 0;
  return (states: (Partial<StateStatus> | null)[], ageMs = 0): string => {
    nowMs += 2_000;
    const gateways = states.map(
      (state, at): GatewayRow => ({ id: 'abc'[at]!, address: '', state: state ? 'up' : 'down', status: null }),
    );
    for (const [at, { id }] of gateways.entries()) {
      const peers = gateways.flatMap((peer) => (peer.id === id ? [] : { name: peer.id, lag: 0 }));
      const state = { isWhole: true, version: { a: 1 }, digest: 'same', peers, ...states[at] } as StateStatus;
      replicas.add(id, states[at] ? state : undefined, nowMs);
    }
    return replicas
      .rows(gateways, nowMs + ageMs)
      .map(({ state, behind }) => (behind ? `${state} ${behind}` : state))
      .join();
  };
}

it.each([
  [[{}], 'only replica'],
  [[{}, {}, null], 'converged,converged,no response'],
  [[{}, {}, { peers: [{ name: 'site/north', lag: 0 }] }], 'converged,converged,cut off'],
  [[{}, { digest: 'other' }], 'diverged,diverged'],
  [[{}, { digest: 'other', isWhole: false }], 'converged,syncing'],
])('judges %j as %s', (states, verdicts) => expect(poller()(states)).toBe(verdicts));

it('does not judge by old reports', () => expect(poller()([{}, {}], 60_000)).toBe('unknown,unknown'));

it('stays converged while writes are always in flight, but not when they stop arriving', () => {
  const poll = poller();
  const busy = (written: number, arrived = written - 5): string =>
    poll([{ version: { a: written, b: written - 5 }, digest: 'one' }, { version: { a: arrived, b: written } }]);
  expect(busy(10)).toBe('unknown,unknown');
  for (let written = 20; written <= 100; written += 10) expect(busy(written)).toBe('converged,converged');
  expect([busy(110, 95), busy(120, 95), busy(130)]).toEqual([
    'converged,converged',
    'converged,syncing 5',
    'converged,converged',
  ]);
});
