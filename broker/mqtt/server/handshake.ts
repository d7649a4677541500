import { randomUUID } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import type { IConnectPacket } from 'mqtt-packet';
import type { Clock } from '../../../core/base/time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import { ReplayWindow } from '../../feed/index.ts';
import { ownBytes } from '../../persistence/state/index.ts';
import { forwardedProperties } from '../../properties/index.ts';
import { REASON } from '../validation/index.ts';
import type { AedesClient, AedesInternals, ClientWill } from './aedes-types.ts';
import type { ConnectHandler } from './connect-handler.ts';
import type { Connection } from './connection.ts';
import type { OfflineSessions } from './offline-sessions.ts';
import { type Presence, startSender } from './presence.ts';
import { connackOf, disconnect } from './replies.ts';
import type { StoredWills } from './stored-wills.ts';
import { InboundAliases } from './topic-aliases.ts';

export interface HandshakeOptions {
  config: BrokerConfig;
  clock: Clock;
  aedes: AedesInternals;
  connectHandler: ConnectHandler;
  wills: StoredWills;
  presence: Presence;
  offline: OfflineSessions;
  serverReference: () => string;
}

/** MQTT 5 reason codes for the return codes 0 to 5 of MQTT 3. */
const REASON_OF_RETURN_CODE = [0x00, 0x84, 0x85, 0x88, 0x86, 0x87];

/** Handles a valid CONNECT up to its CONNACK. Replaces Aedes's handshake, which would also restore the session. */
export class Handshake {
  readonly #options: HandshakeOptions;

  constructor(options: HandshakeOptions) {
    this.#options = options;
  }

  async run(connection: Connection, packet: IConnectPacket): Promise<void> {
    const { aedes, connectHandler, wills, presence, clock } = this.#options;
    const { client, mqtt5 } = this.#read(connection, packet);
    if (mqtt5?.authenticationMethod !== undefined)
      return this.#refuse(connection, REASON.badAuthenticationMethod, new Error('bad authentication method'));
    if (mqtt5?.authenticationData !== undefined)
      return this.#refuse(connection, REASON.protocolError, new Error('authentication data without a method'));
    try {
      await connectHandler.admit(connection, { username: packet.username, password: packet.password });
    } catch (error) {
      const refusal = connectHandler.refuse(connection, error, packet.username);
      const code = mqtt5 === undefined ? refusal.returnCode : (REASON_OF_RETURN_CODE[refusal.returnCode] as number);
      return this.#refuse(connection, code, refusal);
    } finally {
      if (client.closed) presence.detach(client);
    }
    if (client.closed || aedes.closed) return;
    startKeepAlive(client, client._serverKeepAlive ?? packet.keepalive ?? 0);
    client.will = client._will;
    if (client.will !== null) await wills.add(connection, client.will);
    aedes.registerClient(client);
    if (client.closed) return;
    client.connecting = false;
    client.connected = true;
    if (connection.permissions?.isBridge) connection.replays = new ReplayWindow();
    connection.replays?.open(clock.monotonicMs(), false);
    connection.replays?.expectBurst(clock.monotonicMs());
    this.#sendConnack(connection, 0);
    startSender(connection);
  }

  #read(connection: Connection, packet: IConnectPacket): Connection {
    const { clientId, protocolVersion = 4, clean = true, properties = {}, keepalive, will } = packet;
    const { config, offline } = this.#options;
    const { client, stream } = connection;
    connection.isIdGenerated = clientId === '';
    client.connecting = true;
    client.id = clientId || `aedes_${randomUUID()}`;
    client.version = protocolVersion;
    client._wireVersion = protocolVersion;
    client._cleanStart = clean;
    client.clean = protocolVersion === 5 ? !properties.sessionExpiryInterval : clean;
    // Copy the payload: a view would retain the whole packet's buffer for the life of the connection.
    client._will = will === undefined ? null : ({ ...will, payload: ownBytes(will.payload as Buffer) } as ClientWill);
    if (protocolVersion !== 5) return connection;
    const { keepaliveSMax, topicAliasesMax } = config.limits;
    connection.mqtt5 = properties;
    connection.aliases = new InboundAliases(topicAliasesMax);
    connection.expiryS = offline.grantExpiry(properties.sessionExpiryInterval ?? 0);
    if (keepaliveSMax !== undefined && (!keepalive || keepalive > keepaliveSMax))
      client._serverKeepAlive = keepaliveSMax;
    const block = stream.connect?.willProperties;
    if (client._will !== null && block !== undefined) {
      const delayS = will?.properties?.willDelayInterval;
      Object.assign(client._will, { delayS, properties: forwardedProperties(block, 0, 0) });
    }
    return connection;
  }

  async #refuse(connection: Connection, code: number, error: Error): Promise<void> {
    if (connection.client.closed) return;
    this.#sendConnack(connection, code);
    await setImmediate();
    connection.client.close();
    connection.client.emit('error', error);
  }

  #sendConnack(connection: Connection, code: number): void {
    const { config, serverReference } = this.#options;
    if (!connection.stream.destroyed)
      connection.stream.write(connackOf(connection, code, config.limits, serverReference));
  }
}

/** A client may be silent for one and a half times its keep-alive [MQTT-3.1.2-24]. */
function startKeepAlive(client: AedesClient, keepaliveS: number): void {
  if (keepaliveS === 0) return;
  client._keepaliveInterval = keepaliveS * 1_500 + 1;
  client._keepaliveTimer = setTimeout(onSilence, client._keepaliveInterval, client);
}

function onSilence(client: AedesClient): void {
  disconnect(client.connection as Connection, REASON.keepAliveTimeout);
  client.emit('error', new Error('keep alive timeout'));
}
