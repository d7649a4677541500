import type { Clock } from '../../base/time/index.ts';
import { type DeviceCommand, meshTopic, parseMeshTopic } from '../../protocol/index.ts';
import { CALLER_HEARS, DeviceCaller } from './caller.ts';

export interface CallConnection {
  clock: Clock;
  /** Subscribes at QoS 1. */
  listen(topics: string[], hear: (topic: string, payload: Buffer) => void): Promise<unknown>;
  /** Publishes at QoS 1. */
  publish(topic: string, payload: string): Promise<unknown>;
}

export type DeviceCall = Pick<DeviceCommand, 'id' | 'method' | 'params'> & {
  site: string;
  device: string;
  timeoutMs: number;
};

/** Makes one call over an MQTT connection. Resolves and rejects as DeviceCaller does. */
export async function callDevice(
  connection: CallConnection,
  { site, device, timeoutMs, ...command }: DeviceCall,
): Promise<unknown> {
  const caller = new DeviceCaller({
    clock: connection.clock,
    publish: async (payload) => void (await connection.publish(meshTopic(site, device, 'cmd'), payload)),
  });
  await connection.listen(
    CALLER_HEARS.map((kind) => meshTopic(site, device, kind)),
    (topic, payload) => {
      const kind = parseMeshTopic(topic)?.kind;
      if (kind !== undefined) caller.heard(kind, payload.toString());
    },
  );
  return caller.call(command, timeoutMs);
}
