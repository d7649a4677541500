import type { MqttClient } from 'mqtt';
import { meshTopic } from '../../../../core/protocol/index.ts';
import { SITE } from '../../../../core/site/local-mesh/index.ts';
import { connectOnce } from '../../../clients/counting-devices.ts';
import { eventually } from '../../../clients/eventually.ts';
import { RECOVERY_TIMEOUT_MS } from '../operations.ts';
import { type Login, levelOf, type Model, type Point, type Sensor } from './model.ts';
import type { Nodes } from './nodes.ts';

/** Plays the model's sensors and its Tasmota plug, each with its own login, and adds every reading to the model. */
export class Devices {
  plugState = 'OFF';
  /** The number of readings so far. Each reading carries its number in the field `n`, as a unique id. */
  count = 0;
  readonly #model: Model;
  readonly #nodes: Nodes;
  readonly #clients = new Map<string, MqttClient>();
  readonly #inFlight = new Map<Login, Promise<unknown>>();
  readonly #sequences = new Map<Sensor, { boot: string; seq: number }>();
  #paused: readonly Login[] = [];
  #connections = 0;

  constructor(model: Model, nodes: Nodes) {
    this.#model = model;
    this.#nodes = nodes;
  }

  /** Sends a reading from each sensor that has none in flight. */
  tick(): void {
    const { sensors, plug } = this.#model;
    const begin = (device: Login, work: () => Promise<unknown>): void => {
      if (this.#inFlight.has(device) || this.#paused.includes(device)) return;
      const end = (): boolean => this.#inFlight.delete(device);
      this.#inFlight.set(device, work().then(end, end));
    };
    for (const sensor of sensors) begin(sensor, () => this.#publish(sensor));
    if (plug !== undefined && !this.#clients.get(plug.username)?.connected) begin(plug, () => this.#attach(plug));
  }

  /** Keeps sensors quiet during a change, so that each of their readings is clearly before or after it. */
  async paused<T>(sensors: readonly Sensor[], change: () => Promise<T>): Promise<T> {
    this.#paused = [...sensors];
    await Promise.all(sensors.map((sensor) => this.#inFlight.get(sensor)));
    return change().finally(() => (this.#paused = []));
  }

  async #publish(sensor: Sensor): Promise<void> {
    await this.#connect(sensor);
    const [n, sentMs, offsetMs] = [++this.count, Date.now(), this.#nodes.clockOffsetMs];
    const point: Point = { device: sensor.name, level: levelOf(sensor), sentMs, offsetMs, isDurable: false };
    this.#model.points.set(n, point);
    // While the site's clocks are wrong, omit `ts`, `boot` and `seq`. The site might reject a reading for its correct `ts`, and the model
    // cannot predict whether it will.
    const isNumbered = sensor.isNumbered && offsetMs === 0;
    const { boot, seq } = this.#sequences.get(sensor) ?? { boot: `b${n}`, seq: 1 };
    if (isNumbered) this.#sequences.set(sensor, { boot, seq: seq + 1 });
    const payload = JSON.stringify({ ...(isNumbered && { ts: sentMs, boot, seq }), n, level: sensor.rawLevel });
    const send = async (): Promise<void> => {
      const client = await this.#connect(sensor);
      await client.publishAsync(meshTopic(SITE, sensor.username, 'state'), payload, { qos: 1 });
      Object.assign(point, { isDurable: true, port: client.options.port, acknowledgedMs: Date.now() });
    };
    await (isNumbered ? eventually(send, RECOVERY_TIMEOUT_MS, 500) : send());
  }

  async #attach(plug: Login): Promise<void> {
    const client = await this.#connect(plug);
    const report = (): unknown => client.publish(`stat/${plug.username}/POWER`, this.plugState);
    client.on('message', (_topic, payload) => {
      this.plugState = payload.toString() || this.plugState;
      report();
    });
    client.subscribe(`cmnd/${plug.username}/+`, report);
  }

  /** Each new connection goes to the next node. */
  async #connect(login: Login): Promise<MqttClient> {
    const { running } = this.#nodes;
    let client = this.#clients.get(login.username);
    if (!client?.connected) client = await connectOnce(running[this.#connections++ % running.length]!, login);
    this.#clients.set(login.username, client);
    return client;
  }
}
