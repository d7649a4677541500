import { PROPERTY, propertiesEnd, typeOf, valueEnd, varintEnd } from '../../properties/index.ts';
import { REASON } from './reasons.ts';
import { textFault, topicNameFault } from './text.ts';
import { malformed, protocolError, type Violation } from './violation.ts';

const SECTION = 'MQTT 5, section 2.2.2';
const NAMES = new Map<number, string>(Object.entries(PROPERTY).map(([name, id]) => [id, name]));
const MESSAGE = [
  PROPERTY.payloadFormatIndicator,
  PROPERTY.messageExpiryInterval,
  PROPERTY.contentType,
  PROPERTY.responseTopic,
  PROPERTY.correlationData,
];

/** The properties allowed in each packet (MQTT 5, table 2-4), once each. User properties may appear anywhere, any number of times. */
const ALLOWED = {
  CONNECT: [
    PROPERTY.sessionExpiryInterval,
    PROPERTY.authenticationMethod,
    PROPERTY.authenticationData,
    PROPERTY.requestProblemInformation,
    PROPERTY.requestResponseInformation,
    PROPERTY.receiveMaximum,
    PROPERTY.topicAliasMaximum,
    PROPERTY.maximumPacketSize,
  ],
  'a will': [...MESSAGE, PROPERTY.willDelayInterval],
  PUBLISH: [...MESSAGE, PROPERTY.topicAlias],
  'an acknowledgement': [PROPERTY.reasonString],
  SUBSCRIBE: [PROPERTY.subscriptionIdentifier],
  UNSUBSCRIBE: [],
  DISCONNECT: [PROPERTY.sessionExpiryInterval, PROPERTY.reasonString, PROPERTY.serverReference],
};

/** Properties that must not be 0, and the reason code if they are. */
const NONZERO: Record<number, number> = {
  [PROPERTY.subscriptionIdentifier]: REASON.protocolError,
  [PROPERTY.receiveMaximum]: REASON.protocolError,
  [PROPERTY.maximumPacketSize]: REASON.protocolError,
  [PROPERTY.topicAlias]: REASON.topicAliasInvalid,
};

/** Checks the property block at `start`, and returns where it ends. */
export function checkProperties(
  bytes: Uint8Array,
  start: number,
  packetEnd: number,
  place: keyof typeof ALLOWED,
): Violation | number {
  const end = propertiesEnd(bytes, start);
  if (end > packetEnd) return malformed(SECTION, `Invalid property length in ${place}`);
  const allowed: readonly number[] = ALLOWED[place];
  let seen = 0;
  for (let at = varintEnd(bytes, start); at < end;) {
    const id = bytes[at] as number;
    if (id !== PROPERTY.userProperty) {
      const index = allowed.indexOf(id);
      if (index < 0) return misplaced(id, place);
      if ((seen & (1 << index)) !== 0) return protocolError(SECTION, `${NAMES.get(id)} appears twice in ${place}`);
      seen |= 1 << index;
    }
    const next = valueEnd(bytes, at + 1, typeOf(id));
    if (next > end) return malformed(SECTION, `${NAMES.get(id)} overruns the properties of ${place}`);
    const fault = valueFault(id, bytes, at + 1, next);
    if (fault !== undefined) return fault;
    at = next;
  }
  return end;
}

function misplaced(id: number, place: string): Violation {
  const detail = `A client may not send property ${NAMES.get(id) ?? id} in ${place}`;
  const isForServers = id === PROPERTY.subscriptionIdentifier && place === 'PUBLISH';
  return isForServers ? protocolError('MQTT-3.3.4-6', detail) : malformed(SECTION, detail);
}

function valueFault(id: number, bytes: Uint8Array, start: number, end: number): Violation | undefined {
  const name = NAMES.get(id) as string;
  if (id === PROPERTY.responseTopic) return topicNameFault(bytes, start + 2, end, name);
  const type = typeOf(id);
  if (type === 'text') return textFault(bytes, start + 2, end, name);
  if (type === 'pair') {
    const keyEnd = valueEnd(bytes, start, 'text');
    return textFault(bytes, start + 2, keyEnd, name) ?? textFault(bytes, keyEnd + 2, end, name);
  }
  if (type === 1 && (bytes[start] as number) > 1) return protocolError(SECTION, `${name} must be 0 or 1`);
  const reasonCode = NONZERO[id];
  if (reasonCode === undefined) return undefined;
  for (let at = start; at < end; at++) if (bytes[at] !== 0) return undefined;
  return protocolError(SECTION, `${name} must not be 0`, reasonCode);
}
