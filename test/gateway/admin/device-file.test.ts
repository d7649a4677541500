import { expect, it } from 'vitest';
import { openTextFile } from '../../../core/inputs/data-files/index.ts';
import { devicesCsv } from '../../../core/operations/device-batches.text.ts';
import { deviceId } from '../../../core/protocol/index.ts';
import { readDeviceFile } from '../../../gateway/admin/device-file.ts';

const read = (text: string, encoding: BufferEncoding = 'utf8') =>
  readDeviceFile(
    openTextFile('d.csv', {
      bytes: Buffer.from(text, encoding),
      encoding: encoding === 'latin1' ? 'windows-1252' : undefined,
      unreadable: 'FILE_INVALID',
    }),
  );

it.each<[string, BufferEncoding?]>([
  ['device,location,max_temp\na,Küche,-15.5'],
  ['Shops\r\n\r\nDevice ID;Location;Max temp;\r\n a ;Küche;-15,5;\r\n;;;\r\na;Küche;-15,5;\r\n', 'latin1'],
  ['\ufeffMax-Temp\tName\tlocation\n-15.5\ta\t"Küche"\n', 'utf16le'],
])('reads %j', async (text, encoding) => {
  const rows = [{ device: 'a', location: 'Küche', attributes: { max_temp: '-15.5' } }];
  expect(await read(text, encoding)).toMatchObject({ rows, problems: [] });
});

it.each([
  ['device;max\na;1,500', 'line 2: kept as text'],
  ['device,max\na,(15)', 'line 2: kept as text'],
  ['device,location\na,Store\u00a001', 'line 2: kept a no-break'],
  ['device,location\na,Store  01', 'line 2: kept a no-break, double'],
  ['device,type,max\na,freezer,\nb,freezer', 'line 3: the row ends early'],
  ['device;imei\na;8,61235E+14', 'line 2: a spreadsheet may have rounded'],
  ['device,max\na,1\nTotal,1', 'looks like a total'],
  ['device,max,MAX\na,1,2', 'occurs twice'],
  ['device,model\na,x', 'left out the column \\"model\\"'],
  ['device,kind\nhub,zigbee2mqtt\nhub.lamp,tasmota', 'is behind hub'],
])('names what is doubtful in %j', async (text, message) => {
  expect(await read(text).then(JSON.stringify, String)).toContain(message);
});

it.each([
  ...['password', 'app_key', 'AppKey', 'APPKEY', 'NwkSKey', 'root_keys.app_key.key', 'Access token', 'accessToken'],
  ...['MQTT Password', 'client-secret', 'primaryKey', 'Connection String', 'psk', 'wifi_pass', 'API key (hex)'],
])('leaves out the column %s, and names it', async (heading) => {
  const file = await read(`device,${heading},type\na,S3CRET  ${'0'.repeat(200)},freezer`);
  expect(file).toMatchObject({ problems: [], warnings: [expect.stringContaining(`"${heading}"`)] });
  expect(file.rows.map(({ attributes }) => attributes)).toEqual([{ type: 'freezer' }]);
  expect(JSON.stringify(file)).not.toContain('S3CRET');
});

it.each(['dev_eui', 'key_holder', 'keypad', 'bypass', 'passage', 'turkey', 'author', 'gpio_pin'])(
  'keeps the column %s',
  async (key) => expect((await read(`device,${key}\na,x`)).rows[0]?.attributes).toEqual({ [key]: 'x' }),
);

const EUI = '70B3D57ED0000001';
// biome-ignore format: one case per line
it.each([
  ['name,type,label\nDevice 1,probe,', { device: deviceId('Device 1'), name: 'Device 1', label: 'Device 1', attributes: { type: 'probe' } }],
  ['name,label\nDevice 1,Fridge', { device: deviceId('Device 1'), name: 'Device 1', label: 'Fridge' }],
  [`id;dev_eui;name;app_key\nshed;${EUI};Shed;00`, { device: 'shed', label: 'Shed', attributes: { dev_eui: EUI } }],
  [`id;dev_eui;name\n;${EUI};`, { device: EUI.toLowerCase(), attributes: { dev_eui: EUI } }],
  [`dev_eui;join_eui\n${EUI};00`, { device: EUI.toLowerCase(), attributes: { dev_eui: EUI, join_eui: '00' } }],
  ['ieee_address,friendly_name,model,vendor\n0x01,lamp,E27,Acme', { device: 'lamp', attributes: { ieee_address: '0x01', vendor: 'Acme' } }],
  ['device_id,name\nfr-1,Freezer 1', { device: 'fr-1', label: 'Freezer 1' }],
  ['id,name\nfr-1,Freezer 1', { device: 'fr-1', label: 'Freezer 1' }],
  ['id,name\nA7,fr-1', { device: 'fr-1', attributes: { id: 'A7' } }],
  ['id,name\n7,Freezer 1', { device: deviceId('Freezer 1'), name: 'Freezer 1', label: 'Freezer 1', attributes: { id: '7' } }],
])("reads another system's list %j", async (text, row) => {
  const { rows, problems } = await read(text);
  expect([rows, problems]).toEqual([[row], []]);
});

const stack = (id: string, more = {}) => ({
  ids: { device_id: id, application_ids: { application_id: 'farm' }, dev_eui: EUI },
  root_keys: { app_key: { key: '00'.repeat(16) } },
  formatters: { up_formatter_parameter: 'function decodeUplink() {\n  return "}";\n}' },
  ...more,
});
const STACK = [stack('shed', { name: 'Shed 1', attributes: { max: '8', api_key: 'x' } }), stack('silo')];
const STACK_ROWS = [
  { device: 'shed', label: 'Shed 1', attributes: { dev_eui: EUI, max: '8' } },
  { device: 'silo', attributes: { dev_eui: EUI } },
];
const ZIGBEE = [
  { ieee_address: '0x00', type: 'Coordinator', friendly_name: 'Coordinator', definition: null },
  {
    ieee_address: '0x01',
    type: 'Router',
    friendly_name: 'lamp',
    definition: { model: 'E27', vendor: 'Acme\0', exposes: [{}] },
  },
];
// biome-ignore format: one case per line
it.each([
  ['objects in a row', STACK.map((each) => JSON.stringify(each, null, 2)).join('\n'), STACK_ROWS],
  ['a list', `\uFEFF${JSON.stringify(STACK, null, 2)}`, STACK_ROWS],
  ['a wrapped list', JSON.stringify({ end_devices: STACK }), STACK_ROWS],
  ["a bridge's message", JSON.stringify(ZIGBEE), [{ device: 'lamp', attributes: { ieee_address: '0x01', type: 'Router', vendor: 'Acme' } }]],
  ['a page', JSON.stringify({ data: [{ id: { id: '1' }, name: 'fr-1', type: 'probe', label: null }], hasNext: false }), [{ device: 'fr-1', attributes: { type: 'probe' } }]],
])('reads JSON as %s', async (_, text, expected) => {
  const { rows, problems } = await read(text);
  expect([rows, problems]).toEqual([expected, []]);
});

it.each([
  ['[\n{"name":"a"},\n{"name":"b"', 'line 3: the object that starts here is not valid JSON'],
  ['{"version":1}', 'no list of devices'],
])('refuses the JSON %j', (text, message) => expect(read(text)).rejects.toThrow(message));

it('reads back every text that an export writes', async () => {
  const texts = ['=1+1', "'=1", "''+x", "'", '-15', '-1e3', '- x', '@a', 'a;=b', 'a,"b"', '1,5', '# é', 'sep=;'];
  const rows = texts.map((text, at) => ({
    device: `-d${at}`,
    kind: 'none' as const,
    label: text,
    location: '',
    attributes: { a: text },
  }));
  expect((await read(devicesCsv(rows))).rows).toEqual(rows);
});
