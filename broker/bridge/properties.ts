import { generate, type IPublishPacket, parser } from 'mqtt-packet';
import { ByteWriter } from '../../core/base/bytes/index.ts';
import { checkProperties } from '../mqtt/validation/index.ts';
import { forwardedProperties, type MessageProperties, remainingS, varintEnd } from '../properties/index.ts';
import { PATH_PROPERTY } from './path.ts';

/** MQTT.js's form of properties. Its codec handles only whole packets, so both conversions use an empty QoS 0 PUBLISH. */
export type PacketProperties = NonNullable<IPublishPacket['properties']>;

const MQTT5 = { protocolVersion: 5 };
const PUBLISH = 0x30;
const EMPTY_TOPIC_BYTES = 2;

export function toPacketProperties(properties: MessageProperties | undefined, nowMs: number): PacketProperties {
  if (properties === undefined) return {};
  const body = new ByteWriter();
  body.prefixedText(2, '');
  body.sized(Buffer.from(properties.encoded, 'base64'));
  const packet = new ByteWriter();
  packet.byte(PUBLISH);
  packet.sized(body.written());
  const decoded: PacketProperties = properties.expiry
    ? { messageExpiryInterval: remainingS(properties.expiry, nowMs) }
    : {};
  parser(MQTT5)
    .on('packet', (parsed) => Object.assign(decoded, (parsed as IPublishPacket).properties))
    .on('error', () => {})
    .parse(packet.written());
  return decoded;
}

/** The properties to forward, without the bridge path. MQTT.js does not validate them. */
export function fromPacketProperties(
  { subscriptionIdentifier, userProperties, ...rest }: PacketProperties,
  nowMs: number,
): MessageProperties | undefined | 'invalid' {
  const { [PATH_PROPERTY]: _, ...others } = userProperties ?? {};
  const properties = Object.keys(others).length === 0 ? rest : { ...rest, userProperties: others };
  try {
    const packet = generate(
      { cmd: 'publish', topic: '', payload: '', qos: 0, retain: false, dup: false, properties },
      MQTT5,
    );
    const at = varintEnd(packet, 1) + EMPTY_TOPIC_BYTES;
    return checkProperties(packet, at, packet.length, 'PUBLISH') === packet.length
      ? forwardedProperties(packet, at, nowMs)
      : 'invalid';
  } catch {
    return 'invalid';
  }
}
