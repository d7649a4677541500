import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { ownBytes } from '../../persistence/state/index.ts';
import { findProperty, PROPERTY, varintEnd, varintValue } from '../../properties/index.ts';
import { protocolError, REASON, type Violation } from '../validation/index.ts';
import { varintBytes } from './publish-packet.ts';

const ALIAS_PROPERTY_BYTES = 3;
const FIXED_HEADER_BYTES_MAX = 5;

export function propertiesAtOf(packet: Buffer): number {
  const bodyAt = varintEnd(packet, 1);
  const hasPacketId = ((packet[0] as number) & 0x06) !== 0;
  return bodyAt + 2 + packet.readUInt16BE(bodyAt) + (hasPacketId ? 2 : 0);
}

/** The topic aliases that a client has set on one connection (MQTT 5, section 3.3.2.3.4). */
export class InboundAliases {
  readonly #max: number;
  /** The topic of each alias, including its length prefix. */
  #topics: Map<number, Buffer> | undefined;

  constructor(max: number) {
    this.#max = max;
  }

  /** Rewrites a PUBLISH with valid properties so that it has its topic and no alias. */
  resolve(packet: Buffer): Buffer | Violation {
    const propertiesAt = propertiesAtOf(packet);
    const aliasAt = findProperty(packet, propertiesAt, PROPERTY.topicAlias);
    if (aliasAt < 0) return packet;
    const alias = packet.readUInt16BE(aliasAt);
    if (alias > this.#max) {
      const detail = `Topic alias ${alias} exceeds ${this.#max} (limits.topicAliasesMax)`;
      return protocolError('MQTT-3.3.2-9', detail, REASON.topicAliasInvalid);
    }
    const bodyAt = varintEnd(packet, 1);
    const topicEnd = bodyAt + 2 + packet.readUInt16BE(bodyAt);
    this.#topics ??= new Map();
    if (topicEnd > bodyAt + 2) this.#topics.set(alias, ownBytes(packet.subarray(bodyAt, topicEnd)));
    const topic = this.#topics.get(alias);
    if (topic === undefined) return protocolError('MQTT 5, section 3.3.4', `Topic alias ${alias} is not set`);

    const propertyBytes = varintValue(packet, propertiesAt) - ALIAS_PROPERTY_BYTES;
    const restAt = varintEnd(packet, propertiesAt);
    const restBytes = packet.length - restAt - ALIAS_PROPERTY_BYTES;
    const remaining = topic.length + (propertiesAt - topicEnd) + varintBytes(propertyBytes) + restBytes;
    const writer = new ByteWriter(FIXED_HEADER_BYTES_MAX + remaining);
    writer.byte(packet[0] as number);
    writer.varint(remaining);
    writer.bytes(topic);
    writer.range(packet, topicEnd, propertiesAt);
    writer.varint(propertyBytes);
    writer.range(packet, restAt, aliasAt - 1);
    writer.range(packet, aliasAt + 2, packet.length);
    return writer.written();
  }
}
