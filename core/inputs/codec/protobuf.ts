import protobuf from 'protobufjs';
import { shortestFloat } from '../../base/bytes/shortest-float.ts';
import type { Program } from './types.ts';

type Values = Record<string, unknown>;

const LENGTH_DELIMITED = 2;

/** Parses a .proto file, and returns a function that converts its message to JSON values. Only Google's common types can be imported. */
export function protobufReader({ source, name }: Program): (bytes: Uint8Array) => unknown {
  const { root, imports = [] } = protobuf.parse(source, { keepCase: true });
  // Custom options do not affect what is sent, so their definitions are dropped. The types of their values are no payloads.
  const options = optionsIn(root);
  const ofOptions = options.map(({ parent, type }) => parent?.lookup(type));
  for (const option of options) option.parent?.remove(option);
  const types = typesIn(root);
  for (const file of imports) root.addJSON(protobuf.common.get(file)?.nested ?? {});
  root.resolveAll();
  for (const { fieldsArray } of typesIn(root)) fieldsArray.forEach(keepWhatIsSent);
  const isPart = (type: protobuf.Type): boolean =>
    ofOptions.includes(type) ||
    types.some((other) => other !== type && other.fieldsArray.some(({ resolvedType }) => resolvedType === type));
  const [type, ...others] = types.filter((each) => (name === '' ? !isPart(each) : each.fullName.endsWith(`.${name}`)));
  if (type !== undefined && others.length === 0)
    return (bytes) => messageOf(type, type.decode(checked(type, bytes)) as never);
  throw new Error(`choose a message type with --message: ${types.map(({ fullName }) => fullName.slice(1)).join(', ')}`);
}

/** The fields that extend one of Google's option messages, such as `FieldOptions`. */
function optionsIn({ nestedArray }: protobuf.NamespaceBase): protobuf.Field[] {
  return nestedArray.flatMap((each) => {
    if (each instanceof protobuf.Namespace) return optionsIn(each);
    return each instanceof protobuf.Field && /\bprotobuf\.\w+Options$/.test(each.extend ?? '') ? [each] : [];
  });
}

function typesIn({ nestedArray }: protobuf.NamespaceBase): protobuf.Type[] {
  return nestedArray.flatMap((each) => [
    ...(each instanceof protobuf.Type ? [each] : []),
    ...(each instanceof protobuf.Namespace ? typesIn(each) : []),
  ]);
}

/** By its private settings, protobufjs would refuse a message with invalid UTF-8, and drop an empty text or an unlisted enum value. */
function keepWhatIsSent(field: protobuf.Field): void {
  const set = (of: object, features: object): object => Object.assign(Reflect.get(of, '_features'), features);
  set(field, { utf8_validation: 'NONE', ...(/^(string|bytes)$/.test(field.type) && { field_presence: 'EXPLICIT' }) });
  if (field.resolvedType instanceof protobuf.Enum) set(field.resolvedType, { enum_type: 'OPEN' });
}

/**
 * Returns the message without the zeros that may pad it. Throws if it is of another type, as far as its wire types show; protobufjs would
 * read wrong values.
 */
function checked(type: protobuf.Type, bytes: Uint8Array, isNested = false): Uint8Array {
  const reader = protobuf.Reader.create(bytes);
  let isKnown = isNested || bytes.length === 0;
  const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
  while (reader.pos < end) {
    const tag = reader.uint32();
    const [field, wireType] = [type.fieldsById[tag >>> 3], tag & 7];
    const part = field?.resolvedType instanceof protobuf.Type && !field.map ? field.resolvedType : undefined;
    const expected = part || field?.map ? LENGTH_DELIMITED : (protobuf.types.basic[field?.type as 'bool'] ?? 0);
    if (field && wireType !== expected && !(field.repeated && wireType === LENGTH_DELIMITED))
      throw new Error(`${field.name} is not sent as ${field.type}`);
    if (part) checked(part, reader.bytes(), true);
    else reader.skipType(wireType);
    isKnown ||= field !== undefined;
  }
  if (!isKnown) throw new Error(`it has no field of ${type.name}`);
  return bytes.subarray(0, reader.pos);
}

function messageOf(type: protobuf.Type, message: Values): unknown {
  if (type.fullName === '.google.protobuf.Timestamp')
    return Number(message['seconds']) * 1_000 + Math.floor(Number(message['nanos']) / 1e6);
  const values: Values = {};
  for (const field of type.fieldsArray) {
    const [value, convert] = [message[field.name], (each: unknown) => fieldOf(field, each)];
    if (field.repeated) values[field.name] = (value as unknown[]).map(convert);
    else if (field.map)
      values[field.name] = Object.fromEntries(
        Object.entries(value as Values).map(([key, each]) => [keyOf(field, key), convert(each)]),
      );
    // Protobuf 3 does not send a zero, unless the field is optional. So a missing number is 0, as 0 °C must be.
    else if (Object.hasOwn(message, field.name) || (!field.hasPresence && value !== null))
      values[field.name] = convert(value);
  }
  return /^\.google\.protobuf\.\w+Value$/.test(type.fullName) && 'value' in values ? values['value'] : values;
}

/** protobufjs keys a map of 64-bit integers by their bytes, unless the key was not sent. */
function keyOf(field: protobuf.FieldBase, key: string): string {
  const { keyType } = field as protobuf.MapField;
  return keyType.endsWith('64') && key !== '0'
    ? String(protobuf.util.longFromHash(key, !keyType.startsWith('s') && keyType !== 'int64'))
    : key;
}

function fieldOf({ type, resolvedType }: protobuf.Field, value: unknown): unknown {
  if (resolvedType instanceof protobuf.Type) return messageOf(resolvedType, value as Values);
  if (resolvedType instanceof protobuf.Enum) return resolvedType.valuesById[value as number] ?? value;
  if (type === 'bytes') return `base64:${Buffer.from(value as Uint8Array).toString('base64')}`;
  if (type.endsWith('64')) return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  return type === 'float' ? shortestFloat(value as number) : value;
}
