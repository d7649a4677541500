import { connect } from 'node:net';
import { DefaultMessageIdProvider, type IPublishPacket, MqttClient, type Packet, Store } from 'mqtt';
import { repeat, systemClock, type Timer } from '../../../core/base/time/index.ts';
import type { Login } from '../../server/served-node.ts';
import type { ClientPlan, Connection, History, Message, Qos, Request } from './history.ts';

export interface Recorder {
  history: History;
  nowMs(): number;
  portOf(node: number): number;
}

/**
 * An MQTT.js client that fails over, and records what it sends and receives. It does its own reconnecting and keep-alive, since those of
 * MQTT.js would ignore the test clock.
 */
export class Client {
  readonly plan: ClientPlan;
  onMessage: (payload: string) => void = () => {};
  readonly #login: Login;
  readonly #recorder: Recorder;
  readonly #session = {
    incomingStore: new Store({ clean: false }),
    outgoingStore: new Store({ clean: false }),
    messageIdProvider: new DefaultMessageIdProvider(),
  };
  /** Whether it wants each filter, and the filters whose latest request has no acknowledgement. */
  readonly #wanted: Map<string, boolean>;
  readonly #unsettled = new Set<string>();
  /** By packet id: its own messages before PUBACK or PUBREC, and the QoS 2 messages that await PUBREL. */
  readonly #unacked = new Map<number | undefined, Message>();
  readonly #unreleased = new Map<number | undefined, IPublishPacket>();
  #current: { mqtt: MqttClient; connection: Connection; isReady: boolean } | undefined;
  #nodeIndex = 0;
  #readings = 0;
  #retry: Timer | undefined;

  constructor(plan: ClientPlan, login: Login, recorder: Recorder) {
    this.plan = plan;
    this.#login = login;
    this.#recorder = recorder;
    this.#wanted = new Map(plan.filters.map((filter) => [filter, true]));
    this.#connect();
  }

  get isReady(): boolean {
    return this.#current?.isReady === true && this.#unsettled.size === 0;
  }

  /** Does nothing while the client is offline. */
  publish(topic: string, payload: string, qos: Qos, retain = false): void {
    if (!this.#current?.isReady) return;
    const { mqtt, connection } = this.#current;
    const message: Message = { topic, payload, qos, retain, sends: [{ connection, atMs: this.#recorder.nowMs() }] };
    this.#recorder.history.messages.push(message);
    mqtt.publish(topic, payload, { qos, retain }, () => {});
    if (qos > 0) this.#unacked.set(mqtt.getLastMessageId(), message);
  }

  /** Publishes a device's next numbered reading. */
  report(): void {
    if (!this.#current?.isReady) return;
    const reading = { temperature: 2, boot: 'first', seq: this.#readings++ };
    this.publish(`mesh/v1/home/${this.plan.name}/state`, JSON.stringify(reading), 1);
  }

  /** Unsubscribes from the filter, or subscribes to it. */
  toggle(filter: string): void {
    this.#wanted.set(filter, !this.#wanted.get(filter));
    this.#request(filter);
  }

  /** Closes the connection, and later connects to the node that is `step` further in its list. */
  reconnect(end: Connection['end'], step: number, afterMs: number): void {
    this.close(end);
    this.#nodeIndex += step;
    this.#retry = systemClock.setTimer(afterMs, () => this.#connect());
  }

  close(end: Connection['end']): void {
    this.#retry?.cancel();
    if (this.#current === undefined) return;
    const { mqtt, connection } = this.#current;
    this.#current = undefined;
    Object.assign(connection, { end, closedMs: this.#recorder.nowMs() });
    // `mqtt.end` would wait for the messages in flight. The old connection must not touch the session again.
    mqtt.stream.unpipe().resume();
    if (end === 'disconnected') mqtt.stream.end(Buffer.from([0xe0, 0]));
    else mqtt.stream.destroy();
  }

  #connect(): void {
    const { name, nodes, isPersistent, protocolVersion, will, timeoutMs, retryMs } = this.plan;
    const { history, nowMs, portOf } = this.#recorder;
    const connection: Connection = {
      client: name,
      node: nodes[this.#nodeIndex % nodes.length] as number,
      openedMs: nowMs(),
    };
    history.connections.push(connection);
    // Lattice reads a device's availability, so only other wills can name their connection.
    const suffix = will?.topic.startsWith('mesh/') ? '' : ` ${Math.round(connection.openedMs)}`;
    if (will) connection.willPayload = `offline${suffix}`;
    const mqtt = new MqttClient(() => connect({ host: '127.0.0.1', port: portOf(connection.node), noDelay: true }), {
      ...this.#session,
      username: this.#login.username,
      password: this.#login.password,
      clientId: name,
      clean: !isPersistent,
      protocolVersion,
      keepalive: 0,
      reconnectPeriod: 0,
      resubscribe: false,
      ...(protocolVersion === 5 && isPersistent && { properties: { sessionExpiryInterval: 3_600 } }),
      ...(will && { will: { ...will, payload: Buffer.from(`offline${suffix}`), qos: 1 } }),
    });
    const current = { mqtt, connection, isReady: false };
    this.#current = current;
    let heardMs = nowMs();
    const keepAlive = repeat(systemClock, timeoutMs / 3, () => {
      if (this.#current !== current) keepAlive.cancel();
      else if (nowMs() - heardMs > timeoutMs) this.reconnect('timed out', 1, retryMs);
      else if (mqtt.connected) mqtt.stream.write(Buffer.from([0xc0, 0]));
    });
    mqtt.on('error', () => {});
    // After a working connection, it tries the same node once more.
    mqtt.on('close', () => this.#current === current && this.reconnect(undefined, current.isReady ? 0 : 1, retryMs));
    mqtt.on('packetsend', (packet) => {
      if (packet.cmd === 'publish' && !current.isReady)
        this.#unacked.get(packet.messageId)?.sends.push({ connection, atMs: nowMs() });
    });
    mqtt.on('packetreceive', (packet) => {
      heardMs = nowMs();
      this.#receive(packet, connection);
    });
    mqtt.on('message', (topic, payload) => {
      history.receipts.push({ connection, topic, payload: String(payload), atMs: nowMs() });
      this.onMessage(String(payload));
    });
    mqtt.on('connect', ({ sessionPresent }) => {
      if (this.#current !== current) return;
      current.isReady = true;
      if (will?.retain) this.publish(will.topic, `online${suffix}`, 1, true);
      for (const [filter, isWanted] of this.#wanted)
        if (this.#unsettled.has(filter) || (isWanted && (!sessionPresent || this.plan.alwaysSubscribes)))
          this.#request(filter);
    });
  }

  #receive(packet: Packet, connection: Connection): void {
    const { history, nowMs } = this.#recorder;
    if (packet.cmd === 'publish' && packet.qos === 2) this.#unreleased.set(packet.messageId, packet);
    if (packet.cmd === 'pubrel') this.#unreleased.delete(packet.messageId);
    if (packet.cmd === 'puback' || packet.cmd === 'pubrec') {
      const message = this.#unacked.get(packet.messageId);
      if (message && (packet.reasonCode ?? 0) < 0x80) message.ackedMs = nowMs();
      this.#unacked.delete(packet.messageId);
    }
    if (packet.cmd !== 'connack' || packet.reasonCode || packet.returnCode) return;
    Object.assign(connection, { acceptedMs: nowMs(), isSessionPresent: packet.sessionPresent });
    if (packet.sessionPresent) return;
    for (const held of this.#unreleased.values()) {
      const { topic, payload } = held;
      history.receipts.push({ connection, topic, payload: String(payload), isDiscarded: true, atMs: nowMs() });
      this.#session.incomingStore.del(held, () => {});
    }
    this.#unreleased.clear();
  }

  #request(filter: string): void {
    this.#unsettled.add(filter);
    if (!this.#current?.isReady) return;
    const { mqtt, connection } = this.#current;
    const { history, nowMs } = this.#recorder;
    const isWanted = this.#wanted.get(filter);
    const request: Request = { kind: isWanted ? 'subscribe' : 'unsubscribe', connection, filter, sentMs: nowMs() };
    history.requests.push(request);
    const done = (error?: Error | null): void => {
      if (error) return;
      request.ackedMs = nowMs();
      if (this.#wanted.get(filter) === isWanted) this.#unsettled.delete(filter);
    };
    if (isWanted) mqtt.subscribe(filter, { qos: this.plan.qos }, done);
    else mqtt.unsubscribe(filter, done);
  }
}
