/** What the clients of one run did and saw. Times are in ms since the run began, and no two are equal. Nodes count from 1. */
export interface History {
  ack: 'local' | 'replicated';
  clients: ClientPlan[];
  faults: Fault[];
  connections: Connection[];
  requests: Request[];
  messages: Message[];
  receipts: Receipt[];
  /** Each node's retained payloads at the end, by topic. */
  retained: Record<string, string>[];
  /** The output of each `lattice status` that still failed at the end. */
  failingStatus: string[];
}

export type Qos = 0 | 1 | 2;

export interface ClientPlan {
  name: string;
  isPersistent: boolean;
  protocolVersion: 4 | 5;
  /** The nodes that it knows, in the order in which it tries them. */
  nodes: number[];
  /** It leaves a node that has been silent for this long. */
  timeoutMs: number;
  retryMs: number;
  /** Whether it subscribes after every CONNACK, or only if that reports no session. */
  alwaysSubscribes: boolean;
  /** Of its subscriptions. */
  qos: Qos;
  filters: string[];
  /** With `retain`, it also publishes a retained `online` there whenever it connects. */
  will?: { topic: string; retain: boolean };
}

/**
 * A `kill` resets the node's connections, and a `crash` leaves them silent, as when the machine fails. A `partition` separates the node
 * from `peer`, or from all nodes; `unplug` also separates it from the clients.
 */
export interface Fault {
  kind: 'kill' | 'crash' | 'restart' | 'pause' | 'partition' | 'unplug';
  node: number;
  peer?: number;
  fromMs: number;
  toMs: number;
  /** When a stopped node began to start again. Its broker runs some seconds before the start completes at `toMs`. */
  restartMs?: number;
}

export interface Connection {
  client: string;
  node: number;
  openedMs: number;
  acceptedMs?: number;
  isSessionPresent?: boolean;
  closedMs?: number;
  /** Undefined if the node closed it. A client that `died` never connects again. */
  end?: 'disconnected' | 'dropped' | 'timed out' | 'died';
  willPayload?: string;
}

export interface Request {
  kind: 'subscribe' | 'unsubscribe';
  connection: Connection;
  filter: string;
  sentMs: number;
  ackedMs?: number;
}

export interface Message {
  topic: string;
  /** Unique, unless the message is retained. */
  payload: string;
  qos: Qos;
  retain: boolean;
  /** The PUBLISH, and each resend of it. */
  sends: [Send, ...Send[]];
  /** At PUBACK or PUBREC. */
  ackedMs?: number;
}

export interface Send {
  connection: Connection;
  atMs: number;
}

export interface Receipt {
  connection: Connection;
  topic: string;
  payload: string;
  /** A QoS 2 message that the client dropped before PUBREL, because a CONNACK reported no session [MQTT-3.2.2-5]. */
  isDiscarded?: boolean;
  atMs: number;
}

const time = (ms: number | undefined): string => (ms === undefined ? 'never' : (ms / 1_000).toFixed(3));

/** One line for each fault and for these events, in the order of time. */
export function timeline(faults: Fault[], events: (Connection | Request | Message | Receipt)[]): string[] {
  const at = ({ client, node }: Connection): string => `${client} at node ${node}`;
  const lines = [...faults, ...new Set(events)].flatMap((each): [number, string][] => {
    if ('fromMs' in each) {
      const name = `${each.kind} of node ${each.node}${each.peer ? ` from node ${each.peer}` : ''}`;
      return [
        [each.fromMs, `** ${name} until ${time(each.toMs)}`],
        [each.toMs, `** end of the ${name}`],
      ];
    }
    if ('openedMs' in each) {
      const accepted = `accepted ${time(each.acceptedMs)}${each.isSessionPresent ? ' with its session' : ''}`;
      return [[each.openedMs, `${at(each)} connects: ${accepted}, ${each.end ?? 'closed'} ${time(each.closedMs)}`]];
    }
    if ('filter' in each)
      return [[each.sentMs, `${at(each.connection)} ${each.kind}s ${each.filter}: acked ${time(each.ackedMs)}`]];
    const message = `${each.topic} "${each.payload}"`;
    if ('sends' in each)
      return each.sends.map(({ connection, atMs }) => [
        atMs,
        `${at(connection)} publishes ${message} with QoS ${each.qos}: acked ${time(each.ackedMs)}`,
      ]);
    return [[each.atMs, `${at(each.connection)} ${each.isDiscarded ? 'discards' : 'receives'} ${message}`]];
  });
  return lines.sort(([a], [b]) => a - b).map(([ms, text]) => `${time(ms).padStart(8)} ${text}`);
}
