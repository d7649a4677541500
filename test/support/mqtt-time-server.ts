import mqtt, { type MqttClient } from 'mqtt';
import { systemClock } from '../../core/base/time/index.ts';
import { meshFilter } from '../../core/protocol/index.ts';
import { type MeshAt, MqttResponder } from '../../gateway/clock-sync/devices/index.ts';

/** A gateway's MQTT time service on its own: a client that answers every time request. */
export class MqttTimeServer {
  readonly answers: MqttResponder;
  readonly #client: MqttClient;

  private constructor(answers: MqttResponder, client: MqttClient) {
    this.answers = answers;
    this.#client = client;
  }

  /** `meshAt` maps CLOCK_MONOTONIC to mesh time. `filter` is the subscription, by default all devices' time requests. */
  static async start(
    brokerUrl: string,
    meshAt: MeshAt,
    options: { username?: string; password?: string; clientId?: string; filter?: string } = {},
  ): Promise<MqttTimeServer> {
    const { filter = meshFilter({ kind: 'time' }), ...credentials } = options;
    const client = await mqtt.connectAsync(brokerUrl, { protocolVersion: 4, ...credentials });
    const answers = new MqttResponder({ name: 'gateway-1', gateways: [], clock: systemClock, meshAt });
    client.on('message', (topic, payload) => {
      const arrivedMs = systemClock.monotonicMs();
      const answer = answers.answer(topic, payload, arrivedMs);
      if (answer !== undefined) client.publish(answer.topic, answer.payload, { qos: 0 });
    });
    await client.subscribeAsync(filter, { qos: 1 });
    return new MqttTimeServer(answers, client);
  }

  async stop(): Promise<void> {
    await this.#client.endAsync(true);
  }
}
