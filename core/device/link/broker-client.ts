import { createConnection, isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect, type IClientOptions, MqttClient } from 'mqtt';
import { hostOf, portOf } from '../../net/index.ts';
import { type DeviceTls, tlsOptions } from '../tls/index.ts';

export interface BrokerTransport {
  tls?: DeviceTls | undefined;
  /** Replaces the TCP socket, for simulated networks. TLS runs on top of it. */
  openStream?: ((broker: string) => Duplex) | undefined;
}

const PUBLIC_CAS: DeviceTls = {};

/** Opens mqtt:// and mqtts:// itself: mqtt.js would first load all its transports, three megabytes of a small device's memory. */
export function brokerClient(broker: string, options: IClientOptions, transport: BrokerTransport): MqttClient {
  const { tls = PUBLIC_CAS, openStream } = transport;
  if (broker.startsWith('ws')) {
    // Given a string, mqtt.js calls url.parse(), for which Node.js prints a warning in a bundled program.
    const { hostname, port, pathname, search } = new URL(broker);
    const address = { ...options, hostname, path: pathname + search, ...(port && { port: Number(port) }) };
    if (broker.startsWith('ws:')) return connect({ ...address, protocol: 'ws' });
    return connect({ ...address, protocol: 'wss', wsOptions: { ...tlsOptions(tls) } as object });
  }
  const address = { host: hostOf(broker), port: portOf(broker) as number };
  if (broker.startsWith('mqtt:'))
    return new MqttClient(() => openStream?.(broker) ?? createConnection(address), options);
  const open = (): Duplex =>
    process.getBuiltinModule('node:tls').connect({
      ...address,
      // RFC 6066 allows no IP address as a server name.
      ...(isIP(address.host) === 0 && { servername: address.host }),
      ...tlsOptions(tls),
      ...(openStream && { socket: openStream(broker) }),
    });
  return new MqttClient(open, options);
}
