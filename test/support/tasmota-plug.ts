import type { MqttClient } from 'mqtt';

/** A simulated Tasmota plug. Like the firmware, it answers each command with its state, at QoS 0. */
export class TasmotaPlug {
  readonly commands: string[] = [];
  /** Its changes of state. */
  readonly toggles: string[] = [];
  onToggle: () => void = () => {};
  /** Publishes its present state. */
  readonly report: () => Promise<unknown>;

  private constructor(client: MqttClient, name: string) {
    this.report = () => client.publishAsync(`stat/${name}/POWER`, this.toggles.at(-1) ?? 'OFF');
  }

  static async attach(client: MqttClient, name: string): Promise<TasmotaPlug> {
    const plug = new TasmotaPlug(client, name);
    client.on('message', (topic, payload) => {
      if (!/\/POWER1?$/.test(topic)) return;
      const state = payload.toString();
      plug.commands.push(state);
      client.publish(`stat/${name}/POWER`, state);
      if (state === (plug.toggles.at(-1) ?? 'OFF')) return;
      plug.toggles.push(state);
      plug.onToggle();
    });
    await client.subscribeAsync(`cmnd/${name}/#`, { qos: 1 });
    await plug.report();
    return plug;
  }
}
