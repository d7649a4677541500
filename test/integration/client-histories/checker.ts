import { filterMatches } from '../../../core/protocol/index.ts';
import type { ClientPlan, Connection, Fault, History, Message, Receipt, Request } from './history.ts';

/*
 * Checks a history against "MQTT delivery" in docs/guarantees.md. Each rule yields the events that one broker without faults could not have
 * produced, with the exceptions that MQTT or the docs make for them. An event to which no exception applies is a violation.
 */

export interface Finding {
  rule: string;
  /** The clients concerned. */
  clients: string[];
  text: string;
  events: (Connection | Request | Message | Receipt)[];
  /** Whether more time could still put it right. */
  mayHeal?: boolean;
  /** Whether each exception applies, by its name. */
  unless?: Record<string, boolean>;
}

/** A packet and its acknowledgement take at most this long between running hosts. */
const IN_FLIGHT_MS = 1_000;
/** A subscriber's acknowledgement is on disk after 2 s. */
const UNRECORDED_MS = 2_000 + IN_FLIGHT_MS;
/** A link is up again this long after a fault. */
const RELINK_MS = 6_000;
/** A node can take a pause for a freeze from this length. */
const FROZEN_MS = 2_000;
const NEVER = Number.POSITIVE_INFINITY;

export function check(history: History): { violations: Finding[]; exceptions: Record<string, number> } {
  const violations: Finding[] = [];
  const exceptions: Record<string, number> = {};
  for (const rule of [
    noLoss,
    noLossInCalm,
    noRepeat,
    inOrder,
    onlySubscribed,
    latestRetained,
    noStaleWill,
    lastWord,
    healthy,
  ])
    for (const finding of rule(history)) {
      const name = Object.entries(finding.unless ?? {}).find(([, applies]) => applies)?.[0];
      if (name === undefined) violations.push(finding);
      else exceptions[name] = (exceptions[name] ?? 0) + 1;
    }
  return { violations, exceptions };
}

const isCut = ({ kind }: Fault): boolean => kind === 'partition' || kind === 'unplug';
const stops = (fault: Fault, node: number): boolean => fault.node === node && !isCut(fault);
const cuts = (fault: Fault, a: number, b: number): boolean =>
  isCut(fault) && a !== b && [a, b].includes(fault.node) && [a, b].includes(fault.peer ?? a);
const separates = (fault: Fault, a: number, b: number): boolean =>
  stops(fault, a) || stops(fault, b) || cuts(fault, a, b);
const during = ({ faults }: History, fromMs: number, toMs: number): Fault[] =>
  faults.filter((fault) => fault.fromMs <= toMs && fault.toMs >= fromMs);
const matches = (filter: string, topic: string): boolean =>
  filterMatches(filter.replace(/^\$share\/[^/]+\//, ''), topic);
const sentMs = (message: Message): number => message.sends[0].atMs;
const originsOf = ({ sends }: Message): number[] => sends.map(({ connection }) => connection.node);
const acceptedOf = ({ connections }: History, name: string): Connection[] =>
  connections.filter(({ client, acceptedMs }) => client === name && acceptedMs !== undefined);
const requestsOf = ({ requests }: History, name: string, topic: string): Request[] =>
  requests.filter(({ connection, filter }) => connection.client === name && matches(filter, topic));

/** When two nodes that were apart at this time could first exchange messages again. It is 0 if they were not apart. */
function reunionMs({ faults }: History, a: number, b: number, atMs: number): number {
  let untilMs = 0;
  for (const fault of faults.filter((each) => a !== b && separates(each, a, b) && each.toMs + RELINK_MS > atMs))
    if (fault.fromMs < Math.max(untilMs, atMs + IN_FLIGHT_MS)) untilMs = Math.max(untilMs, fault.toMs + RELINK_MS);
  return untilMs;
}

/** Whether the connection went to a node of three that could make no second copy, and so neither stored nor announced it. */
function isCutOff(history: History, { node, openedMs }: Connection): boolean {
  const others = history.retained.map((_, index) => index + 1).filter((other) => other !== node);
  const isApart = (other: number): boolean => reunionMs(history, node, other, openedMs) > openedMs + RELINK_MS;
  return history.ack === 'replicated' && others.length > 1 && others.every(isApart);
}

/** The connections of a client, also those that got no CONNACK, that went to another node than the one before. */
function movesOf({ connections }: History, name: string): Connection[] {
  const own = connections.filter(({ client }) => client === name);
  return own.filter(({ node }, index) => index > 0 && own[index - 1]?.node !== node);
}

/** Each subscriber, or shared group, with its copies of each message that is not retained. */
function* deliveries(
  history: History,
): Generator<{ members: ClientPlan[]; clients: string[]; message: Message; copies: Receipt[] }> {
  const subscribers = history.clients.filter(({ filters }) => filters.length > 0);
  const groups = Map.groupBy(
    subscribers,
    ({ name, filters }) => filters.find((each) => each.startsWith('$share/')) ?? name,
  );
  const byPayload = Map.groupBy(history.receipts, ({ topic, payload }) => `${topic} ${payload}`);
  for (const members of groups.values()) {
    const clients = members.map(({ name }) => name);
    for (const message of history.messages.filter(({ retain }) => !retain)) {
      const copies = (byPayload.get(`${message.topic} ${message.payload}`) ?? []).filter(({ connection }) =>
        clients.includes(connection.client),
      );
      yield { members, clients, message, copies };
    }
  }
}

/** An acknowledged QoS 1 or 2 message reaches each persistent subscription, and each shared group that has one. */
function* noLoss(history: History): Generator<Finding> {
  for (const { members, clients, message, copies } of deliveries(history)) {
    if (message.ackedMs === undefined || copies.some(({ isDiscarded }) => !isDiscarded)) continue;
    if (members.some(({ isPersistent, qos }) => !isPersistent || qos === 0)) continue;
    // An UNSUBSCRIBE may drop the messages that are queued for its filter [MQTT 5, 3.10.4].
    const subscribed = clients.flatMap((name) => {
      const requests = requestsOf(history, name, message.topic);
      const lasting = requests.slice(requests.findLastIndex(({ kind }) => kind === 'unsubscribe') + 1);
      return lasting.find(({ ackedMs = NEVER }) => ackedMs < sentMs(message)) ?? [];
    });
    if (subscribed.length === 0) continue;
    const origins = originsOf(message);
    const isUnknown = ({ connection, sentMs: askedMs }: Request): boolean =>
      origins.some((origin) => sentMs(message) < reunionMs(history, origin, connection.node, askedMs));
    yield {
      rule: clients.length > 1 || subscribed[0]?.filter.startsWith('$share/') ? 'lost for a shared group' : 'lost',
      clients,
      text: `${message.payload} was acknowledged, and never arrived`,
      events: [message, ...subscribed],
      mayHeal: true,
      unless: {
        'the client discarded it with its session state': copies.length > 0,
        "the subscription was made while the publisher's node was unreachable": subscribed.every(isUnknown),
      },
    };
  }
}

/** While nothing fails, a connected subscriber also gets the messages of QoS 0, and those for a clean session. */
function* noLossInCalm(history: History): Generator<Finding> {
  for (const { members, clients, message, copies } of deliveries(history)) {
    const [{ name, isPersistent, qos }] = members as [ClientPlan];
    if (copies.length > 0 || members.length > 1 || (isPersistent && qos > 0 && message.qos > 0)) continue;
    const [fromMs, toMs] = [sentMs(message) - IN_FLIGHT_MS, sentMs(message) + IN_FLIGHT_MS];
    const lasts = ({ acceptedMs = NEVER, closedMs = NEVER }: Connection): boolean =>
      acceptedMs < fromMs && closedMs > toMs;
    const request = requestsOf(history, name, message.topic).findLast((each) => each.sentMs < toMs);
    if (request?.kind !== 'subscribe' || (request.ackedMs ?? NEVER) > sentMs(message)) continue;
    if (!lasts(message.sends[0].connection) || !acceptedOf(history, name).some(lasts)) continue;
    if (during(history, fromMs - RELINK_MS, toMs).length > 0) continue;
    yield {
      rule: 'lost without a fault',
      clients,
      text: `${message.payload} never arrived`,
      events: [request, message],
    };
  }
}

/** A message arrives once, at any QoS. */
function* noRepeat(history: History): Generator<Finding> {
  for (const { members, clients, message, copies: all } of deliveries(history)) {
    const copies = all.filter(({ isDiscarded }) => !isDiscarded);
    const qos = Math.min(message.qos, ...members.map((member) => member.qos));
    // A node recognizes a QoS 2 resend only within a session, and not if the session's packet ids have moved to a node that then failed.
    const wasStranded = (previous: Connection, next: Connection): boolean =>
      acceptedOf(history, next.client).some(
        ({ node, openedMs }) =>
          openedMs > previous.openedMs &&
          openedMs < next.openedMs &&
          during(history, next.openedMs, next.openedMs).some(
            (fault) => node !== next.node && separates(fault, node, next.node),
          ),
      );
    let resends = message.sends.filter(({ connection }, index) => {
      const previous = message.sends[index - 1]?.connection;
      if (previous === undefined) return false;
      const isUnknown = !connection.isSessionPresent || connection.node !== previous.node;
      return message.qos === 1 || isUnknown || wasStranded(previous, connection);
    }).length;
    const exceptionsOf = ({ connection, atMs }: Receipt, again: Receipt): Record<string, boolean> => {
      const isNewConnection = again.connection !== connection && (qos > 0 || !again.connection.isSessionPresent);
      const isInFlight = isNewConnection && qos === 1 && (connection.closedMs ?? NEVER) < atMs + IN_FLIGHT_MS;
      const isUnrecorded =
        isNewConnection &&
        during(history, atMs, atMs + UNRECORDED_MS).some(
          (fault) =>
            stops(fault, connection.node) ||
            (isCut(fault) && fault.node === connection.node && fault.fromMs > atMs - IN_FLIGHT_MS) ||
            cuts(fault, connection.node, again.connection.node),
        );
      const hasWaited = (sent: Message, { connection: { node }, atMs: arrivedMs }: Receipt): boolean =>
        sentMs(sent) < arrivedMs - IN_FLIGHT_MS ||
        during(history, sentMs(sent) - IN_FLIGHT_MS, sentMs(sent)).some((fault) =>
          originsOf(sent).some((at) => cuts(fault, at, node)),
        );
      const follows =
        (isLate: (sent: Message, receipt: Receipt) => boolean) =>
        (receipt: Receipt): boolean =>
          receipt.topic === message.topic &&
          clients.includes(receipt.connection.client) &&
          receipt.atMs >= Math.max(atMs, again.atMs - IN_FLIGHT_MS) &&
          history.receipts.indexOf(receipt) < history.receipts.indexOf(again) &&
          history.messages.some((each) => each.payload === receipt.payload && isLate(each, receipt));
      const isLatest =
        qos === 1 &&
        history.receipts.some(follows(hasWaited)) &&
        during(history, atMs - RELINK_MS, again.atMs).length > 0;
      const wasUnsubscribed = (sent: Message): boolean =>
        requestsOf(history, connection.client, sent.topic).findLast((each) => each.sentMs < sentMs(sent))?.kind ===
        'unsubscribe';
      return {
        'the connection closed with the PUBACK in flight': isInFlight,
        'the node that delivered it failed before it recorded or passed on the acknowledgement': isUnrecorded,
        'it follows a late message on its topic': isLatest,
        'it follows a message that an older copy of the session queued while the client was unsubscribed':
          qos === 1 && history.receipts.some(follows(wasUnsubscribed)),
        'the node that had delivered it was unreachable': during(history, again.atMs - IN_FLIGHT_MS, again.atMs).some(
          (fault) =>
            connection.node !== again.connection.node && separates(fault, connection.node, again.connection.node),
        ),
        'a backlog repeated it for a new subscription':
          (during(history, atMs, again.atMs).length > 0 ||
            originsOf(message).some((at) => reunionMs(history, at, again.connection.node, sentMs(message)) > 0)) &&
          requestsOf(history, connection.client, message.topic).some(
            ({ kind, sentMs }) =>
              (kind === 'unsubscribe' || !members[0]?.isPersistent) && sentMs > atMs && sentMs < again.atMs,
          ),
        // Both can reach one member, since a message gets a new id when it is reassigned from a member that disconnects.
        'a stand-in gave it to one member, and the node that returned to another':
          history.ack === 'replicated' &&
          clients.length > 1 &&
          history.faults.some(
            (fault) =>
              clients.some((name) =>
                acceptedOf(history, name).some(({ node, openedMs }) => node === fault.node && openedMs < fault.fromMs),
              ) &&
              sentMs(message) > fault.fromMs - IN_FLIGHT_MS &&
              sentMs(message) < fault.fromMs + RELINK_MS &&
              again.atMs > (fault.restartMs ?? fault.toMs),
          ),
      };
    };
    // Each resend is a message of its own to the nodes, and their copies can interleave. These are the latest copies of each.
    const latest = copies.slice(0, 1);
    for (const again of copies.slice(1)) {
      const at = latest.findLastIndex((each) => Object.values(exceptionsOf(each, again)).includes(true));
      const isResent = at < 0 && resends-- > 0;
      const unless = exceptionsOf(latest.at(at) as Receipt, again);
      if (!isResent) latest.splice(at, 1);
      latest.push(again);
      yield {
        rule: `QoS ${qos} repeated`,
        clients,
        text: `${message.payload} arrived ${copies.length} times`,
        events: [message, ...copies],
        unless: { ...unless, 'the publisher sent it again': isResent },
      };
    }
  }
}

/** A subscriber gets a publisher's messages of one topic and QoS in order [MQTT-4.6.0-5]. */
function* inOrder(history: History): Generator<Finding> {
  const previous = new Map<string, { message: Message; first: Receipt }>();
  for (const { members, clients, message, copies } of deliveries(history)) {
    const first = copies.find(({ isDiscarded }) => !isDiscarded);
    if (first === undefined || members[0]?.filters[0]?.startsWith('$share/')) continue;
    const key = `${clients} ${message.topic} ${message.qos}`;
    const earlier = previous.get(key);
    previous.set(key, { message, first });
    if (earlier === undefined || earlier.first.atMs < first.atMs) continue;
    const faults = during(history, sentMs(earlier.message) - RELINK_MS, first.atMs);
    const isRecent = sentMs(message) - sentMs(earlier.message) < IN_FLIGHT_MS;
    const sinceMs = Math.min(sentMs(earlier.message), ...faults.map(({ fromMs }) => fromMs)) - IN_FLIGHT_MS;
    const hasMoved = movesOf(history, first.connection.client).some(
      ({ openedMs }) => openedMs > sinceMs && openedMs < earlier.first.atMs,
    );
    yield {
      rule: 'out of order',
      clients,
      text: `${message.payload} overtook ${earlier.message.payload}`,
      events: [earlier.message, earlier.first, message, first],
      unless: {
        'the publisher changed node while the earlier message was on its way':
          new Set([...originsOf(earlier.message), ...originsOf(message)]).size > 1 && (faults.length > 0 || isRecent),
        'an older copy of the session queued the earlier message while the client was unsubscribed':
          requestsOf(history, first.connection.client, message.topic).findLast(
            (each) => each.sentMs < sentMs(earlier.message),
          )?.kind === 'unsubscribe',
        'the session moved, and the earlier message waited on an unreachable node': hasMoved && faults.length > 0,
      },
    };
  }
}

/** A message that is published after an UNSUBACK does not arrive, until the client subscribes again. */
function* onlySubscribed(history: History): Generator<Finding> {
  for (const { message, copies } of deliveries(history))
    for (const copy of copies) {
      const { client } = copy.connection;
      const requests = requestsOf(history, client, message.topic).filter((each) => each.sentMs < copy.atMs);
      const since = requests.slice(requests.findLastIndex(({ kind }) => kind === 'subscribe') + 1);
      const unsubscribed = since.find(({ ackedMs = NEVER }) => ackedMs < sentMs(message));
      if (unsubscribed === undefined && requests.length > 0) continue;
      const text = `${message.payload} arrived without a subscription`;
      const unawareMs = unsubscribed
        ? Math.max(
            ...[unsubscribed.sentMs, copy.connection.openedMs].map((atMs) =>
              reunionMs(history, unsubscribed.connection.node, copy.connection.node, atMs),
            ),
          )
        : 0;
      const unless = {
        'the client went to a node that could not know of its UNSUBSCRIBE':
          Math.max(sentMs(message), copy.connection.openedMs) < unawareMs,
      };
      yield { rule: 'unsubscribed', clients: [client], text, events: [...requests.slice(-2), message, copy], unless };
    }
}

/** All nodes end with the same retained message, and no acknowledged one was published after it. */
function* latestRetained(history: History): Generator<Finding> {
  const wills = history.clients.map(({ will }) => will?.topic);
  const retained = history.messages.filter(({ retain, topic }) => retain && !wills.includes(topic));
  // A node can take a message from a connection that the client has given up, when a fault ends.
  const takenMs = ({ sends, ackedMs = NEVER }: Message): number =>
    Math.max(
      ackedMs,
      ...sends
        .slice(0, -1)
        .flatMap(({ atMs }) => during(history, atMs, atMs + IN_FLIGHT_MS).map(({ toMs }) => toMs + IN_FLIGHT_MS)),
    );
  // A frozen node cannot tell when a message arrived, and dates it before the freeze.
  const datedMs = (message: Message): number => {
    const { atMs, connection } = message.sends.at(-1) ?? message.sends[0];
    const freeze = during(history, atMs - IN_FLIGHT_MS, atMs).find(
      ({ kind, node, fromMs, toMs }) => kind === 'pause' && node === connection.node && toMs - fromMs > FROZEN_MS,
    );
    return Math.min(sentMs(message), (freeze?.fromMs ?? NEVER) - IN_FLIGHT_MS);
  };
  for (const [topic, writes] of Map.groupBy(retained, (message) => message.topic)) {
    const last = writes.findLast(({ ackedMs }) => ackedMs !== undefined);
    // Within one millisecond, the node's name decides.
    const latest = writes.filter((write) => last === undefined || takenMs(write) + 1 > datedMs(last));
    const ends = history.retained.map((each) => each[topic] ?? '');
    if (new Set(ends).size === 1 && (last === undefined || latest.some(({ payload }) => payload === ends[0]))) continue;
    const events = [...writes.filter(({ payload }) => payload !== '' && ends.includes(payload)), ...writes.slice(-2)];
    yield { rule: 'retained', clients: [], text: `${topic} ends as ${JSON.stringify(ends)}`, events, mayHeal: true };
  }
}

/** A will is not published after a DISCONNECT, or after its client has connected again. */
function* noStaleWill(history: History): Generator<Finding> {
  for (const connection of history.connections) {
    const { client, node, willPayload, closedMs = NEVER, end } = connection;
    const topic = history.clients.find(({ name }) => name === client)?.will?.topic;
    const seen = history.receipts.find((each) => each.topic === topic && each.payload === willPayload);
    if (seen === undefined) continue;
    const faults = during(history, closedMs - IN_FLIGHT_MS, closedMs + IN_FLIGHT_MS);
    const wasRunning = !faults.some(
      (fault) => fault.node === node && fault.kind !== 'partition' && fault.fromMs < closedMs,
    );
    const finding = { clients: [client], events: [connection, seen] };
    if (
      seen.atMs < closedMs - IN_FLIGHT_MS ||
      (end === 'disconnected' && !faults.some((fault) => fault.node === node))
    ) {
      const isUnreachable = during(history, seen.atMs - RELINK_MS, seen.atMs).some(
        (fault) => fault.node === node || isCut(fault),
      );
      const unless = { 'a stand-in took the node for lost': history.ack === 'replicated' && isUnreachable };
      yield { ...finding, rule: 'needless will', text: `"${willPayload}" of a connection that did not break`, unless };
      continue;
    }
    const next = acceptedOf(history, client).findLast(
      ({ openedMs, acceptedMs = NEVER }) => openedMs > connection.openedMs && acceptedMs < seen.atMs - IN_FLIGHT_MS,
    );
    if (next === undefined) continue;
    const later = history.messages.filter((each) => each.topic === topic && sentMs(each) > closedMs);
    const isOvertaken = history.receipts
      .slice(0, history.receipts.indexOf(seen))
      .some(
        (each) =>
          each.connection.client === seen.connection.client &&
          later.some(({ payload }) => each.topic === topic && each.payload === payload),
      );
    yield {
      ...finding,
      rule: 'stale will',
      text: `"${willPayload}" came after the client had connected again`,
      unless: {
        'the will was published in time, and delivered late': wasRunning && end !== 'disconnected' && faults.length > 0,
        'a node published the will as it stopped, and its own subscriber got it in order':
          history.ack === 'replicated' &&
          end !== 'disconnected' &&
          faults.some((fault) => fault.kind === 'restart' && fault.node === node) &&
          seen.connection.node === node &&
          // A will that was queued follows the CONNACK. One that the node publishes after its start waits for the links.
          seen.atMs < (seen.connection.acceptedMs ?? 0) + IN_FLIGHT_MS &&
          !isOvertaken,
        'the new node has restarted, and the client is not back': during(history, next.openedMs, seen.atMs).some(
          (fault) => stops(fault, next.node) && (next.closedMs ?? NEVER) < seen.atMs,
        ),
        'the new node was cut off': isCutOff(history, next),
        "the will's node could not reach the client's new node": during(history, seen.atMs - RELINK_MS, seen.atMs).some(
          (fault) =>
            cuts(fault, node, next.node) ||
            cuts(fault, seen.connection.node, next.node) ||
            (node !== next.node && stops(fault, next.node)),
        ),
      },
    };
  }
}

/** In the end, a client is connected and its retained state is `online`, or it has died and its will was published. */
function* lastWord(history: History): Generator<Finding> {
  for (const { name, will } of history.clients) {
    const last = acceptedOf(history, name).at(-1);
    const finding: Omit<Finding, 'rule' | 'text'> = { clients: [name], events: last ? [last] : [], mayHeal: true };
    const isDead = last?.end === 'died';
    if (last === undefined || (last.closedMs !== undefined && !isDead))
      yield { ...finding, rule: 'offline', text: 'cannot connect' };
    if (last === undefined || will === undefined) continue;
    const ends = history.retained.map((each) => each[will.topic] ?? '');
    if (isDead) finding.unless = { 'a node that is cut off stores no will': isCutOff(history, last) };
    if (isDead && !history.receipts.some(({ topic, payload }) => topic === will.topic && payload === last.willPayload))
      yield { ...finding, rule: 'missing will', text: 'died, and its will never arrived' };
    else if (will.retain && !ends.every((payload) => payload.startsWith(isDead ? 'offline' : 'online')))
      yield {
        ...finding,
        rule: 'availability',
        text: `is ${isDead ? 'dead' : 'connected'}, but ends as ${JSON.stringify(ends)}`,
      };
  }
}

function* healthy({ failingStatus }: History): Generator<Finding> {
  for (const text of failingStatus) yield { rule: 'status', clients: [], text, events: [] };
}
