/*
 * zigbee2mqtt lists all its devices in one message, with several kB per device, mostly help texts. The list can exceed the packet limit,
 * but disconnecting zigbee2mqtt would stop all its readings. So an oversized list is reduced to the JSON keys in KEYS.
 */

/** An incoming device list may be this many times the packet limit. */
export const DEVICE_LIST_FACTOR = 8;
/** A list with fewer bytes than this per JSON object or array is rejected. No real list is that dense, and it would be slow to parse. */
const BYTES_PER_CONTAINER_MIN = 32;
// biome-ignore format: a table
const KEYS = [
  'friendly_name', 'ieee_address', 'software_build_id', 'definition', 'vendor', 'model', 'exposes', 'features', 'type', 'property',
  'unit', 'category', 'access', 'values', 'value_on',
];
const [QUOTE, BACKSLASH, OPEN, CLOSE, LIST] = Buffer.from('"\\{}[');

/** The topic of a PUBLISH whose body starts at `at`; undefined until `bytes` has all of it. */
export function topicAt(bytes: Buffer, at: number): string | undefined {
  const end = at + 2 + (at + 2 <= bytes.length ? bytes.readUInt16BE(at) : 0);
  return end <= bytes.length ? bytes.toString('utf8', at + 2, end) : undefined;
}

/** Undefined if it is no list of devices, or stays over `bytesMax`. Parses one device at a time, to save memory. */
export function shortenDeviceList(list: Buffer, bytesMax: number): Buffer | undefined {
  const devices: string[] = [];
  let [depth, start, bytes, containers] = [0, 0, 1, 0];
  for (let at = 0; at < list.length; at++) {
    const byte = list[at];
    if ((byte === OPEN || byte === LIST) && ++containers * BYTES_PER_CONTAINER_MIN > list.length) return undefined;
    if (byte === QUOTE) at = stringEnd(list, at);
    else if (byte === OPEN && depth++ === 0) start = at;
    else if (byte === CLOSE && --depth === 0) {
      const device = at - start < bytesMax && shortenedDevice(list.toString('utf8', start, at + 1));
      bytes += Buffer.byteLength(device || '') + 1;
      if (!device || bytes > bytesMax) return undefined;
      devices.push(device);
    }
  }
  return list[0] === LIST && depth === 0 && devices.length > 0 ? Buffer.from(`[${devices}]`) : undefined;
}

function stringEnd(bytes: Buffer, start: number): number {
  let at = start + 1;
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at;
}

function shortenedDevice(text: string): string | undefined {
  try {
    return JSON.stringify(JSON.parse(text), KEYS);
  } catch {
    return undefined;
  }
}
