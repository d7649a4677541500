import { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { isMeshName } from '../../../../core/protocol/index.ts';
import { type Claim, INCARNATION_MAX, MEMBER_STATES, type MemberState, type Update } from './claim.ts';
import { SEQUENCE_END, type SwimMessage } from './messages.ts';

/*
 * Message layout: type, the sender's incarnation, type-specific fields, then the updates. An update is a state, a name and an
 * incarnation, plus the originator for suspect and dead; alive and left always come from the member itself.
 */

const TYPES = ['ping', 'ack', 'pingReq', 'nack', 'gossip', 'sync'] as const satisfies readonly SwimMessage['type'][];
const NUMBER_OF_TYPE = new Map<SwimMessage['type'], number>(TYPES.map((type, number) => [type, number]));
const NUMBER_OF_STATE = new Map<MemberState, number>(MEMBER_STATES.map((state, number) => [state, number]));
const NAME_BYTES_MAX = 64;

const writer = new ByteWriter();

export function encodeMessage(message: SwimMessage): Buffer {
  writer.reset();
  writer.byte(NUMBER_OF_TYPE.get(message.type) as number);
  writer.varint(message.incarnation);
  switch (message.type) {
    case 'ping':
    case 'ack':
    case 'nack':
      writer.varint(message.sequence);
      break;
    case 'pingReq':
      writer.varint(message.sequence);
      writer.text(message.target);
      break;
    case 'gossip':
      break;
    case 'sync':
      writer.byte(message.isAsking ? 1 : 0);
      writer.list(message.members, writeClaim);
      break;
  }
  writer.list(message.updates, (to, update) => {
    writeClaim(to, update);
    if (isOfOthers(update.state)) to.text(update.by);
  });
  return Buffer.from(writer.written());
}

/** Throws MEMBERSHIP_MESSAGE_INVALID for invalid input, including trailing bytes. */
export function decodeMessage(bytes: Buffer): SwimMessage {
  const reader = new ByteReader(bytes, messageFault);
  const type = reader.oneOf(TYPES);
  const incarnation = reader.varint(INCARNATION_MAX);
  const body = readBody(reader, type);
  const updates = reader.list(readUpdate);
  reader.expectEnd();
  return { incarnation, ...body, updates };
}

export function claimBytes({ name, incarnation }: Claim): number {
  return 1 + textBytes(name) + varintBytes(incarnation);
}

export function updateBytes(update: Update): number {
  return claimBytes(update) + (isOfOthers(update.state) ? textBytes(update.by) : 0);
}

type Body = SwimMessage extends infer Message
  ? Message extends SwimMessage
    ? Omit<Message, 'incarnation' | 'updates'>
    : never
  : never;

function readBody(reader: ByteReader, type: SwimMessage['type']): Body {
  switch (type) {
    case 'ping':
    case 'ack':
    case 'nack':
      return { type, sequence: reader.varint(SEQUENCE_END - 1) };
    case 'pingReq':
      return { type, sequence: reader.varint(SEQUENCE_END - 1), target: readName(reader) };
    case 'gossip':
      return { type };
    case 'sync':
      return { type, isAsking: reader.flag(), members: reader.list(readClaim) };
  }
}

function writeClaim(to: ByteWriter, { state, name, incarnation }: Claim): void {
  to.byte(NUMBER_OF_STATE.get(state) as number);
  to.text(name);
  to.varint(incarnation);
}

function readClaim(reader: ByteReader): Claim {
  const state = reader.oneOf(MEMBER_STATES);
  return { state, name: readName(reader), incarnation: reader.varint(INCARNATION_MAX) };
}

function readUpdate(reader: ByteReader): Update {
  const claim = readClaim(reader);
  return { ...claim, by: isOfOthers(claim.state) ? readName(reader) : claim.name };
}

function readName(reader: ByteReader): string {
  const name = reader.text(NAME_BYTES_MAX);
  if (!isMeshName(name)) throw messageFault('Invalid gateway name.');
  return name;
}

function isOfOthers(state: MemberState): boolean {
  return state === 'suspect' || state === 'dead';
}

function textBytes(text: string): number {
  return 1 + text.length;
}

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes += 1;
  return bytes;
}

export function messageFault(detail: string): LatticeError {
  return new LatticeError('MEMBERSHIP_MESSAGE_INVALID', detail);
}
