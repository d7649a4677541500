import { expect, it } from 'vitest';
import { MovedSessions } from '../../../../broker/mqtt/server/moved-sessions.ts';
import type { BrokerStore } from '../../../../broker/persistence/journal/index.ts';
import { BrokerState } from '../../../../broker/persistence/state/index.ts';
import { receiveTimeWriter, takeReceiveTime } from '../../../../broker/properties/index.ts';
import { BOUNDS } from '../../support/store.ts';

function queuedForBridge() {
  const state = new BrokerState('b', BOUNDS);
  state.apply(0, { kind: 'subscribe', clientId: 'c', subscriptions: [{ topic: '#', qos: 1 }] });
  const message = { topic: 't', payload: Buffer.from('1'), qos: 1, retain: false } as const;
  state.apply(1, { kind: 'batch', stampMs: 1_000, messages: [message] });
  const session = state.sessions.get('c')!;
  session.permissions = { isBridge: true, mayRead: () => true, maySubscribe: () => true };
  return { state, session };
}

it("looks up the clock steps of a bridge's messages by position only if they are in this broker's journal", () => {
  const [own, lost] = [queuedForBridge(), queuedForBridge()];
  const afterSteps = (ms: number, position?: number) => (position === 1 ? ms + 60_000 : ms);
  const sessions = new MovedSessions({
    brokerId: 'b',
    incarnation: () => 'i',
    store: { state: own.state } as BrokerStore,
    offline: { end: async () => {} },
    passOnShares: () => {},
    isConnected: () => false,
    withReceiveTime: receiveTimeWriter(
      () => 90_000,
      () => ({ afterSteps, confirmedMs: () => undefined }),
    ),
  });
  const moved = [own, lost].flatMap(({ session }) => sessions.export(session).deliveries());
  expect(moved.map(({ properties }) => takeReceiveTime(properties).receivedMs)).toEqual([61_000, 1_000]);
});
