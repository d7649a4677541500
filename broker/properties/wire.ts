/** MQTT 5 properties as they appear in packets (section 2.2.2). A block is a variable byte integer and that many bytes. */

/** Identifiers of the properties that a client may send. */
export const PROPERTY = {
  payloadFormatIndicator: 0x01,
  messageExpiryInterval: 0x02,
  contentType: 0x03,
  responseTopic: 0x08,
  correlationData: 0x09,
  subscriptionIdentifier: 0x0b,
  sessionExpiryInterval: 0x11,
  authenticationMethod: 0x15,
  authenticationData: 0x16,
  requestProblemInformation: 0x17,
  willDelayInterval: 0x18,
  requestResponseInformation: 0x19,
  serverReference: 0x1c,
  reasonString: 0x1f,
  receiveMaximum: 0x21,
  topicAliasMaximum: 0x22,
  topicAlias: 0x23,
  userProperty: 0x26,
  maximumPacketSize: 0x27,
} as const;

/** A number is the width of an integer in bytes. */
type PropertyType = 1 | 2 | 4 | 'varint' | 'binary' | 'text' | 'pair';

const TYPES: Record<number, PropertyType> = {
  [PROPERTY.payloadFormatIndicator]: 1,
  [PROPERTY.messageExpiryInterval]: 4,
  [PROPERTY.contentType]: 'text',
  [PROPERTY.responseTopic]: 'text',
  [PROPERTY.correlationData]: 'binary',
  [PROPERTY.subscriptionIdentifier]: 'varint',
  [PROPERTY.sessionExpiryInterval]: 4,
  [PROPERTY.authenticationMethod]: 'text',
  [PROPERTY.authenticationData]: 'binary',
  [PROPERTY.requestProblemInformation]: 1,
  [PROPERTY.willDelayInterval]: 4,
  [PROPERTY.requestResponseInformation]: 1,
  [PROPERTY.serverReference]: 'text',
  [PROPERTY.reasonString]: 'text',
  [PROPERTY.receiveMaximum]: 2,
  [PROPERTY.topicAliasMaximum]: 2,
  [PROPERTY.topicAlias]: 2,
  [PROPERTY.userProperty]: 'pair',
  [PROPERTY.maximumPacketSize]: 4,
};

export function typeOf(id: number): PropertyType | undefined {
  return TYPES[id];
}

/** Where a variable byte integer ends; Infinity if it is truncated, too long or not minimal [MQTT-1.5.5-1]. */
export function varintEnd(bytes: Uint8Array, start: number): number {
  for (let at = start; at < start + 4; at++) {
    const byte = bytes[at] ?? 0x80;
    if (byte === 0 && at > start) break;
    if (byte < 0x80) return at + 1;
  }
  return Number.POSITIVE_INFINITY;
}

export function varintValue(bytes: Uint8Array, start: number): number {
  let value = 0;
  for (let digit = 0; digit < 4; digit++) {
    const byte = bytes[start + digit] ?? 0;
    value |= (byte & 0x7f) << (7 * digit);
    if (byte < 0x80) break;
  }
  return value;
}

/** Where the block at `start` claims to end. */
export function propertiesEnd(bytes: Uint8Array, start: number): number {
  return varintEnd(bytes, start) + varintValue(bytes, start);
}

/** Where the value at `start` claims to end; Infinity for an unknown type. */
export function valueEnd(bytes: Uint8Array, start: number, type: PropertyType | undefined): number {
  if (type === undefined) return Number.POSITIVE_INFINITY;
  if (typeof type === 'number') return start + type;
  if (type === 'varint') return varintEnd(bytes, start);
  const end = start + 2 + (((bytes[start] ?? 0) << 8) | (bytes[start + 1] ?? 0));
  return type === 'pair' ? valueEnd(bytes, end, 'text') : end;
}

/** The offset of a property's value in the valid block at `start`, or -1. */
export function findProperty(bytes: Uint8Array, start: number, id: number): number {
  const end = propertiesEnd(bytes, start);
  for (let at = varintEnd(bytes, start); at < end; at = valueEnd(bytes, at + 1, typeOf(bytes[at] as number))) {
    if (bytes[at] === id) return at + 1;
  }
  return -1;
}
