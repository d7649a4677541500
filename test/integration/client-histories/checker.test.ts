import { expect, it } from 'vitest';
import { check } from './checker.ts';
import type { ClientPlan, Connection, Fault, History, Message, Qos, Request } from './history.ts';

/** A valid history, in which `pub` on node 1 has sent two messages to `sub` and `member` on node 2. Times are in seconds. */
class Script {
  readonly history: History = {
    ack: 'local',
    clients: [],
    faults: [],
    connections: [],
    requests: [],
    messages: [],
    receipts: [],
    retained: [{ 'will/pub': 'online' }, { 'will/pub': 'online' }],
    failingStatus: [],
  };
  readonly pub = this.#add('pub', 1, { will: { topic: 'will/pub', retain: true } });
  readonly sub = this.#add('sub', 2, { filters: ['data/+'] });
  readonly member = this.#add('member', 2, { filters: ['$share/g/data/+'] });
  readonly watch = this.#add('watch', 1, { filters: ['will/+'] });

  constructor() {
    for (const atS of [10, 11]) this.send(`m${atS}`, atS, [this.sub, this.member]);
  }

  connect(client: string, node: number, atS: number): Connection {
    const ms = atS * 1_000;
    const previous = this.history.connections.findLast((each) => each.client === client);
    if (previous) previous.closedMs ??= ms - 1;
    const connection = {
      client,
      node,
      openedMs: ms,
      acceptedMs: ms,
      isSessionPresent: true,
      willPayload: `offline ${atS}`,
    };
    this.history.connections.push(connection);
    return connection;
  }

  request(kind: Request['kind'], connection: Connection, filter: string, atS: number): void {
    this.history.requests.push({ kind, connection, filter, sentMs: atS * 1_000, ackedMs: atS * 1_000 + 1 });
  }

  send(
    payload: string,
    atS: number,
    receivers: Connection[],
    { qos = 2 as Qos, topic = 'data/pub', retain = false } = {},
  ): Message {
    const sends: Message['sends'] = [{ connection: this.pub, atMs: atS * 1_000 }];
    const message = { topic, payload, qos, retain, sends, ackedMs: atS * 1_000 + 1 };
    this.history.messages.push(message);
    for (const connection of receivers) this.receive(connection, payload, atS + 0.1);
    return message;
  }

  receive(connection: Connection, payload: string, atS: number, topic = 'data/pub'): void {
    this.history.receipts.push({ connection, topic, payload, atMs: atS * 1_000 });
  }

  fault(kind: Fault['kind'], node: number, fromS: number, toS: number): void {
    this.history.faults.push({ kind, node, fromMs: fromS * 1_000, toMs: toS * 1_000 });
  }

  end(topic: string, ...payloads: string[]): void {
    this.history.retained = payloads.map((payload, index) => ({ ...this.history.retained[index], [topic]: payload }));
  }

  #add(name: string, node: number, parts: Partial<ClientPlan>): Connection {
    const usual = {
      isPersistent: true,
      protocolVersion: 5,
      timeoutMs: 1,
      retryMs: 1,
      alwaysSubscribes: true,
      qos: 2,
    } as const;
    this.history.clients.push({ name, nodes: [1, 2], filters: [], ...usual, ...parts });
    const connection = this.connect(name, node, 0);
    for (const filter of parts.filters ?? []) this.request('subscribe', connection, filter, 1);
    return connection;
  }
}

const KEPT = { topic: 'kept/1', retain: true };

it.each<[string, string[], (script: Script) => unknown]>([
  ['no change', [], () => {}],
  ['a loss', ['lost'], (s) => s.send('x', 20, [s.member])],
  ['a loss in a shared group', ['lost for a shared group'], (s) => s.send('x', 20, [s.sub])],
  ['a loss during a fault', ['lost'], (s) => [s.fault('crash', 2, 15, 30), s.send('x', 20, [s.member])]],
  ['the loss of an unacknowledged message', [], (s) => delete s.send('x', 20, []).ackedMs],
  ['a loss at QoS 0', ['lost without a fault'], (s) => delete s.send('x', 20, [s.member], { qos: 0 }).ackedMs],
  [
    'a loss at QoS 0 during a fault',
    [],
    (s) => [s.fault('partition', 2, 15, 30), delete s.send('x', 20, [], { qos: 0 }).ackedMs],
  ],
  ['a repeat', ['QoS 2 repeated'], (s) => s.receive(s.sub, 'm11', 20)],
  ['a repeat after a move', ['QoS 2 repeated'], (s) => s.receive(s.connect('sub', 1, 11.5), 'm11', 20)],
  ['a repeat after a kill', [], (s) => [s.fault('kill', 2, 12, 15), s.receive(s.connect('sub', 2, 16), 'm11', 20)]],
  [
    'a repeat of an old message after a kill',
    ['QoS 2 repeated'],
    (s) => [s.fault('kill', 2, 18, 19), s.receive(s.connect('sub', 2, 19), 'm11', 20)],
  ],
  [
    'a repeat when another node returns',
    ['QoS 2 repeated'],
    (s) => [s.fault('kill', 1, 11, 19), s.receive(s.connect('sub', 2, 19), 'm11', 20)],
  ],
  ...(
    [
      [1, ['QoS 2 repeated']],
      [2, []],
    ] as [number, string[]][]
  ).map(([node, rules]): [string, string[], (script: Script) => unknown] => [
    `a repeat after a resend to node ${node}`,
    rules,
    (s) =>
      s.send('x', 20, [s.member, s.sub, s.sub]).sends.push({ connection: s.connect('pub', node, 20.01), atMs: 20_020 }),
  ]),
  [
    'overtaking',
    ['out of order'],
    (s) => [s.send('x', 20, [s.member]), s.send('y', 21, [s.member, s.sub]), s.receive(s.sub, 'x', 22)],
  ],
  [
    'a message after UNSUBACK',
    ['unsubscribed'],
    (s) => [s.request('unsubscribe', s.sub, 'data/+', 15), s.send('x', 20, [s.member, s.sub])],
  ],
  [
    'a message from a node that was cut off from the UNSUBSCRIBE',
    [],
    (s) => [
      s.fault('partition', 2, 14, 30),
      s.request('unsubscribe', s.sub, 'data/+', 15),
      s.send('x', 20, [s.member, s.connect('sub', 1, 16)]),
    ],
  ],
  ['a message in flight at UNSUBACK', [], (s) => s.request('unsubscribe', s.sub, 'data/+', 11.05)],
  ['retained messages that differ', ['retained'], (s) => [s.send('a', 20, [], KEPT), s.end('kept/1', 'a', '')]],
  [
    'an old retained message',
    ['retained'],
    (s) => [s.send('a', 20, [], KEPT), s.send('', 21, [], KEPT), s.end('kept/1', 'a', 'a')],
  ],
  ['a will of a live connection', ['needless will'], (s) => s.receive(s.watch, 'offline 0', 20, 'will/pub')],
  [
    'a will when the old node returns',
    ['stale will'],
    (s) => [s.fault('pause', 1, 15, 30), s.connect('pub', 2, 20), s.receive(s.watch, 'offline 0', 30.1, 'will/pub')],
  ],
  ['a connected client that ends offline', ['availability'], (s) => s.end('will/pub', 'offline 0', 'offline 0')],
  ['a death without a will', ['missing will'], (s) => Object.assign(s.pub, { end: 'died', closedMs: 20_000 })],
  ['a client that stays out', ['offline'], (s) => Object.assign(s.sub, { closedMs: 20_000 })],
  ['a failing status', ['status'], (s) => s.history.failingStatus.push('FEED_BACKLOG')],
])('judges %s as %j', (_, rules, change) => {
  const script = new Script();
  change(script);
  expect(check(script.history).violations.map(({ rule }) => rule)).toEqual(rules);
});

it.each<[string, boolean, { ack?: History['ack']; end?: Connection['end']; backS?: number; isBirthFirst?: boolean }]>([
  ['on its return', false, {}],
  ['after the next birth message', true, { isBirthFirst: true }],
  ['seconds after its return', true, { backS: 27 }],
  ['despite a DISCONNECT', true, { end: 'disconnected' }],
  ['without replication', true, { ack: 'local' }],
])(
  "judges a will that a restarted node's subscriber gets %s",
  (_, isStale, { ack = 'replicated', end, backS = 30, isBirthFirst }) => {
    const s = new Script();
    s.history.ack = ack;
    s.fault('restart', 1, 15, 30);
    Object.assign(s.pub, { closedMs: 15_100, end });
    const [pub, watch] = [s.connect('pub', 2, 20), s.connect('watch', 1, backS)];
    s.send('online 20', 20, [], { topic: 'will/pub', qos: 1 }).sends[0].connection = pub;
    for (const payload of isBirthFirst ? ['online 20', 'offline 0'] : ['offline 0', 'online 20'])
      s.receive(watch, payload, 30.1, 'will/pub');
    expect(check(s.history).violations.some(({ rule }) => rule === 'stale will')).toBe(isStale);
  },
);
