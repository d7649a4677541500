import mqtt, { type IClientOptions, type MqttClient } from 'mqtt';
import { expect } from 'vitest';
import { repeat, systemClock, type Timer } from '../../../core/base/time/index.ts';
import { gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import type { AutomationsView } from '../../../core/protocol/automations/automations.ts';
import { connect, json, type Login } from '../../server/served-node.ts';
import { eventually } from '../../support/eventually.ts';
import { lattice, type TestMesh } from '../../support/mesh.ts';

export const soon = <T>(check: () => T | Promise<T>): Promise<T> => eventually(async () => check(), 90_000, 200);

/** Resolves with both output streams. */
export async function cli(node: TestMesh, line: string, exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await lattice(...line.split(' '), '--data', node.dataDir);
  expect(code, stdout + stderr).toBe(exitCode);
  return stdout + stderr;
}

/** Asks the node's own gateway. */
export async function automations({ endpoints }: TestMesh): Promise<AutomationsView> {
  const response = await gatewayRequest(`${endpoints.gateways[0]?.http}/automations`, { account: endpoints });
  return (await response.json()) as AutomationsView;
}

/**
 * Simulates a thermometer (the device `bed`) and a heater's Tasmota plug. The plug uses the MQTT features for which the broker writes to
 * its on-disk journal: QoS 1, retained messages, a persistent session and a will.
 */
export class Greenhouse {
  /** The only node that the devices know. */
  node: TestMesh;
  /** Undefined while the thermometer is dead. */
  temperature: number | undefined;
  power = 'OFF';
  readonly toggles: string[] = [];
  acknowledged = 0;
  plug!: MqttClient;
  sensor!: MqttClient;
  door: MqttClient | undefined;
  #doorLogin!: Login;
  #timer: Timer | undefined;
  /** The disconnected clients. `#timer` reconnects them, since MQTT.js's own reconnect delay would ignore the test clock. */
  readonly #closed = new Set<MqttClient>();

  constructor(node: TestMesh) {
    this.node = node;
  }

  async start(): Promise<void> {
    const will = { topic: 'tele/heater/LWT', payload: 'Offline', qos: 1, retain: true } as const;
    const login = await json(this.node, 'device add heater --kind tasmota');
    this.plug = this.#connect(login, { clientId: 'heater', clean: false, will, resubscribe: false });
    this.plug.on('connect', () => {
      this.plug.publish(will.topic, 'Online', { qos: 1, retain: true });
      this.plug.subscribe('cmnd/heater/#', { qos: 1 }, () => {});
      this.#report();
    });
    // Discard unacknowledged messages on reconnecting. MQTT.js would resend them, and publish nothing new until they are acknowledged.
    this.plug.on('reconnect', () => {
      for (const id of Object.keys(this.plug.outgoing)) this.plug.removeOutgoingMessage(Number(id));
    });
    this.plug.on('message', (topic, payload) => {
      if (!/\/POWER1?$/.test(topic)) return;
      if (this.power !== String(payload)) this.toggles.push(String(payload));
      this.power = String(payload);
      this.#report();
    });
    this.sensor = this.#connect(await json(this.node, 'device add bed'), { queueQoSZero: false });
    this.#doorLogin = await json(this.node, 'device add door');
    this.#timer = repeat(systemClock, 500, () => {
      for (const client of this.#closed) client.reconnect();
      this.#closed.clear();
      const { temperature, sensor } = this;
      if (temperature !== undefined) sensor.publish('mesh/v1/home/bed/state', JSON.stringify({ temperature }));
    });
  }

  /** Adds or replaces the automation `heat`, then reports a warm and a cold temperature, so that the heater has just switched on. */
  async heat(options = ''): Promise<void> {
    const rule = `automation add heat --when temperature<5 --device bed --switch heater --replace ${options}`;
    this.temperature = 20;
    await soon(() => cli(this.node, rule.trim()));
    // Wait until the heater is off because `temperature<5` is false. It may first go off for exceeding a new --max-run, and would then stay
    // off if the automation never saw the warm reading.
    await this.expect('OFF', /does not hold/);
    this.temperature = 2;
    await this.expect('ON');
    this.toggles.length = 0;
  }

  /** Waits until the plug is in this state, and the node knows it. */
  expect(power: 'ON' | 'OFF', reason = /./): Promise<void> {
    const state = power.toLowerCase();
    return soon(async () => {
      expect([
        this.power,
        (await automations(this.node)).automations.find(({ name }) => name === 'heat'),
      ]).toMatchObject([power, { state, reported: state, reason: expect.stringMatching(reason) }]);
    });
  }

  /**
   * Connects a door sensor that reports once and never reconnects. Waits until the automation `vent`, whose only input is that sensor, has
   * switched on.
   */
  async openDoor(node = this.node): Promise<void> {
    const will = { topic: 'mesh/v1/home/door/availability', payload: 'offline', qos: 1, retain: true } as const;
    await this.door?.endAsync(!this.door.connected);
    const door = await soon(() => connect(node, this.#doorLogin, { will }));
    this.door = door;
    if (!(await automations(this.node)).automations.some(({ name }) => name === 'vent')) {
      const rule = ['--when', 'open > 0', '--device', 'door', '--stale', '3s', '--on-enter', 'publish vent/set ON'];
      expect(await lattice('automation', 'add', 'vent', ...rule, '--data', this.node.dataDir)).toMatchObject({
        code: 0,
      });
    }
    await door.publishAsync(will.topic, 'online', { qos: 1, retain: true });
    await door.publishAsync('mesh/v1/home/door/state', '{"open":true}', { qos: 1, retain: true });
    await this.expectVent('on');
  }

  expectVent(state: 'on' | 'off'): Promise<void> {
    return soon(async () =>
      expect((await automations(this.node)).automations.find(({ name }) => name === 'vent')).toMatchObject({ state }),
    );
  }

  /** The plug loses its connection, and starts in this state. */
  reboot(power: 'ON' | 'OFF'): void {
    this.plug.stream.destroy();
    this.power = power;
  }

  moveTo(node: TestMesh): void {
    this.node = node;
    for (const client of [this.plug, this.sensor]) {
      client.options.port = node.broker(0).port;
      client.stream.destroy();
    }
  }

  stop(): void {
    this.#timer?.cancel();
    for (const client of [this.plug, this.sensor, this.door]) client?.end(true);
  }

  #report(): void {
    this.plug.publish('stat/heater/POWER', this.power, { qos: 1, retain: true }, (error) => {
      if (!error) this.acknowledged++;
    });
  }

  #connect({ username, password }: Login, options: IClientOptions): MqttClient {
    const url = `mqtt://127.0.0.1:${this.node.broker(0).port}`;
    const client = mqtt.connect(url, { username, password, reconnectPeriod: 0, ...options });
    return client.on('error', () => {}).on('close', () => this.#closed.add(client));
  }
}
