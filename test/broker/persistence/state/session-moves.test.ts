import { describe, expect, it } from 'vitest';
import {
  type BatchMessage,
  type BrokerRecord,
  BrokerState,
  encodeMoved,
  formerPeer,
  type MovedDelivery,
  type Session,
} from '../../../../broker/persistence/state/index.ts';
import { BOUNDS } from '../../support/store.ts';

const CLIENT = { clientId: 'c' };

/** The state of broker b with one persistent session. `apply` uses consecutive journal positions. */
function createState(): { apply: (record: BrokerRecord) => void; session: Session; queued: () => string[] } {
  const state = new BrokerState('b', BOUNDS);
  let position = 0;
  const apply = (record: BrokerRecord): void => void state.apply(position++, record);
  apply({ kind: 'session', ...CLIENT, username: 'u' });
  const session = state.sessions.get('c') as Session;
  const queued = (): string[] => [...session.queue.deliveries()].map(({ message }) => message.payload.toString());
  return { apply, session, queued };
}

function begin(parts: Partial<BrokerRecord & { kind: 'moveBegin' }> = {}): BrokerRecord {
  const subscriptions = [{ topic: 't', qos: 1 as const }];
  return { kind: 'moveBegin', ...CLIENT, from: 'a', subscriptions, incoming: [], inflight: [], known: [], ...parts };
}

function moved(...all: (Partial<MovedDelivery> & { identity: string; text: string })[]): BrokerRecord {
  const payload = Buffer.concat(
    all.map(({ text, ...rest }) =>
      encodeMoved({
        topic: 't',
        payload: Buffer.from(text),
        isText: false,
        qos: 1,
        messageQos: 1,
        retain: false,
        phase: 'queued',
        ...rest,
      }),
    ),
  );
  return { kind: 'moved', ...CLIENT, from: 'a', payload };
}

/** A batch received from broker a over a link. */
function fromA(position: number, sequence: number, text: string, peer = 'a'): BrokerRecord {
  const messages: BatchMessage[] = [{ topic: 't', payload: Buffer.from(text), qos: 1, retain: false, sequence }];
  return { kind: 'batch', stampMs: 0, messages, link: { peer, incarnation: 'i', position, previous: -1 } };
}

describe('a session that comes from another broker', () => {
  it('is merged from both sides: incoming messages first, local ones deduplicated', () => {
    const { apply, queued } = createState();
    apply(begin());
    apply(fromA(7, 7 * 4_096, 'seven'));
    apply(moved({ identity: 'a/i/40960', text: 'five' }, { identity: `a/i/${2 * 7 * 4_096}`, text: 'seven' }));
    apply(moved({ identity: 'a/i/49152', text: 'six' }));
    expect(queued()).toEqual(['five', 'six', 'seven']);
    apply({ kind: 'moveEnd', ...CLIENT, from: 'a' });
    apply(fromA(8, 8 * 4_096, 'eight'));
    expect(queued()).toEqual(['five', 'six', 'seven', 'eight']);
  });

  it("recognizes a message that was also recovered from the copy of a wiped broker's journal", () => {
    const { apply, queued } = createState();
    apply(begin());
    apply(fromA(7, 7 * 4_096, 'seven', formerPeer('a')));
    apply(moved({ identity: 'a/i/40960', text: 'five' }, { identity: `a/i/${2 * 7 * 4_096}`, text: 'seven' }));
    expect(queued()).toEqual(['five', 'seven']);
  });

  it('keeps the order of each publishing broker, whichever of two brokers sends its part first', () => {
    const parts = [
      moved({ identity: 'c/i/8', text: 'c4' }, { identity: '=20', text: 'b10' }, { identity: 'c/i/10', text: 'c5' }),
      moved(
        { identity: 'c/i/3~$share/g/t', text: 'c3' },
        { identity: '=2', text: 'b1' },
        { identity: 'c/i/9:t', text: 'kept' },
      ),
      moved({ identity: 'c/i/12', text: 'c6' }, { identity: 'd/i/2', text: 'd1' }),
    ];
    for (const order of [
      [0, 1, 2],
      [1, 0, 2],
      [2, 1, 0],
      [2, 0, 1],
    ]) {
      const { apply, queued } = createState();
      apply(begin());
      apply(fromA(7, 7 * 4_096, 'live'));
      for (const index of order) apply(parts[index] as BrokerRecord);
      const of = (origin: string): string[] => queued().filter((text) => text.startsWith(origin));
      expect(of('c'), `${order}`).toEqual(['c3', 'c4', 'c5', 'c6']);
      expect(of('b'), `${order}`).toEqual(['b1', 'b10']);
      expect(queued()).toHaveLength(9);
      expect(queued().at(-1)).toBe('live');
    }
  });

  it('queues messages still in transit behind those that have arrived', () => {
    const { apply, queued } = createState();
    apply(begin());
    apply(fromA(5, 5 * 4_096, 'five'));
    apply(fromA(6, 6 * 4_096, 'six'));
    const identity = (sequence: number): string => `a/i/${2 * sequence * 4_096}`;
    apply(moved({ identity: identity(4), text: 'four' }, { identity: identity(7), text: 'seven' }));
    apply(fromA(7, 7 * 4_096, 'seven, again'));
    apply(fromA(8, 8 * 4_096, 'eight'));
    apply(moved({ identity: identity(3), text: 'three' }));
    expect(queued()).toEqual(['three', 'four', 'five', 'six', 'seven', 'eight']);
  });

  it('skips the copies that an absent origin sends after the move', () => {
    const { apply, session, queued } = createState();
    apply(begin());
    apply(
      moved({ identity: 'a/i/10', text: 'five', messageId: 1, phase: 'sent' }, { identity: 'a/i/12', text: 'six' }),
    );
    apply({ kind: 'moveEnd', ...CLIENT, from: 'a' });
    for (const at of [5, 6, 7]) apply(fromA(at, at, `late ${at}`));
    expect(queued()).toEqual(['five', 'six', 'late 7']);
    const all = [...session.queue.deliveries()];
    apply({ kind: 'acked', acks: [['c', all.map(({ id }) => id)]] });
    expect(all.filter((each) => session.queue.hasMigrated(each))).toEqual([]);
  });

  it('is not redelivered messages acknowledged during the move', () => {
    const { apply, session, queued } = createState();
    apply(begin());
    apply(fromA(7, 7 * 4_096, 'seven'));
    const [delivery] = [...session.queue.deliveries()];
    apply({ kind: 'acked', acks: [['c', [delivery?.id ?? '']]] });
    apply(moved({ identity: `a/i/${2 * 7 * 4_096}`, text: 'seven' }));
    expect(queued()).toEqual([]);
  });

  it('skips messages the client received elsewhere, but not those that broker still has to send', () => {
    const { apply, queued } = createState();
    apply({ kind: 'subscribe', ...CLIENT, subscriptions: [{ topic: 't', qos: 1 }] });
    apply(fromA(7, 7 * 4_096, 'had'));
    apply(fromA(8, 8 * 4_096, 'not had'));
    apply(begin({ known: [`a/i/${2 * 7 * 4_096}`] }));
    expect(queued()).toEqual(['not had']);
    apply(moved({ identity: `a/i/${2 * 7 * 4_096}`, text: 'had' }, { identity: 'a/i/6', text: 'new' }));
    expect(queued()).toEqual(['new', 'not had']);
  });

  it('accepts back messages it had handed to a broker that returns them', () => {
    const { apply, session, queued } = createState();
    apply(begin());
    apply(moved({ identity: 'a/i/2', text: 'one' }));
    const ids = [...session.queue.deliveries()].map(({ id }) => id);
    apply({ kind: 'given', ...CLIENT, ids });
    expect(queued()).toEqual([]);
    apply(moved({ identity: 'a/i/2', text: 'one' }));
    expect(queued()).toEqual(['one']);
  });

  it('keeps packet ids and phases of in-flight messages, and reuses none that are in flight elsewhere', () => {
    const { apply, session } = createState();
    apply(begin({ inflight: [1, 2, 3], incoming: [9] }));
    expect(session.takeMessageId()).toBe(4);
    expect([...session.incoming.keys()]).toEqual([9]);
    apply(
      moved(
        { identity: 'a/i/2', text: 'sent', messageId: 1, phase: 'sent', qos: 2, messageQos: 2 },
        { identity: 'a/i/4', text: 'released', messageId: 2, phase: 'released', qos: 2, messageQos: 2 },
      ),
    );
    expect([...session.queue.inflight].map(({ messageId, phase }) => [messageId, phase])).toEqual([
      [1, 'sent'],
      [2, 'released'],
    ]);
  });
});
