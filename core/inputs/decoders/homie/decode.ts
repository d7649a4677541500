import { parsePayload, parseValue } from '../../../protocol/index.ts';
import { availabilityReport } from '../../availability.ts';
import { asObject, asText, metaOf, parseObject, type RoutedMessage, tryParse } from '../../decoder.ts';
import { leavesOf, mapFields, quantities, type Report, reportOf, statesUnit } from '../../fields.ts';

/* https://homieiot.github.io/specification/, versions 2 to 5. */

const STATS = quantities({
  uptime: ['uptime'],
  signal: ['signal', '%'],
  cputemp: ['cpu_temperature'],
  supply: ['voltage'],
});
const IS_ONLINE = new Map<unknown, boolean>([
  ['ready', true],
  ['alert', true],
  ['sleeping', true],
  ['disconnected', false],
  ['lost', false],
]);

export function decodeHomie(message: RoutedMessage): Report[] {
  const { key: device, path, payload, declared } = message;
  const [node, property = '', attribute] = path.split('/');
  if (node === '$state') return availabilityReport(device, IS_ONLINE.get(tryParse(payload)));
  if (node === '$online') return availabilityReport(device, tryParse(payload));
  if (node === '$name') return [{ device, ...metaOf({ name: Buffer.from(payload).toString() }) }];
  if (node === '$description') return describe(message);
  if (node === '$stats') return reportOf({ device }, mapFields(leavesOf(parsePayload(payload), property), STATS));
  const source = `${node}.${property}`;
  if (attribute === '$unit') {
    declared.set(source, asText(Buffer.from(payload).toString()));
    return [];
  }
  if (attribute === '$format') {
    declared.set(`${source}/isText`, listsWords(Buffer.from(payload).toString()));
    return [];
  }
  // Version 5 writes the empty string as one zero byte.
  const value = payload.byteLength === 1 && payload[0] === 0 ? '' : parsePayload(payload);
  if (statesUnit(value)) return reportOf({ device }, leavesOf(value, source));
  const isText = declared.get<true>(`${source}/isText`);
  const whole = isText && value !== '' ? Buffer.from(payload).toString() : value;
  return reportOf({ device }, [{ source, value: whole, unit: declared.get(source), isText }]);
}

/** Whether an enum has a value that is neither a number nor on or off. */
function listsWords(format = ''): true | undefined {
  return (format.includes(',') && format.split(',').some((each) => typeof parseValue(each) === 'string')) || undefined;
}

function describe({ key: device, payload, declared }: RoutedMessage): Report[] {
  const { name, type, nodes } = parseObject(payload);
  for (const [nodeId, node] of Object.entries(asObject(nodes))) {
    for (const [id, property] of Object.entries(asObject(asObject(node)['properties']))) {
      const { unit, datatype, format } = asObject(property);
      declared.set(`${nodeId}.${id}`, asText(unit));
      declared.set(`${nodeId}.${id}/isText`, datatype === 'enum' ? listsWords(asText(format)) : undefined);
    }
  }
  return [{ device, ...metaOf({ name, model: type }) }];
}
