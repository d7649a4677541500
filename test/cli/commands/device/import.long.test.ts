import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { DEVICE_BATCHES } from '../../../../core/operations/device-batches.ts';
import { DEVICES } from '../../../../core/operations/devices.ts';
import { deviceId } from '../../../../core/protocol/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { addDevices } from '../../../gateway/features/uses/site.ts';
import { connect, mqttLogin } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { fleetCsv, loginsIn } from '../../../support/fleet-file.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node.destroy());

const pathOf = (name: string) => join(node.dataDir, name);
const run = (line: string, ...more: string[]) => lattice(...line.split(' '), ...more, '--data', node.dataDir);
const loginsOf = (path: string) => loginsIn(readFileSync(path, 'utf8'));
function fileArgs(text: string): string[] {
  writeFileSync(pathOf('devices.csv'), text);
  return [pathOf('devices.csv'), '--logins', pathOf('logins.csv')];
}
const imported = (text: string) => node.json('device import', ...fileArgs(text));
const exported = (where: string) => node.cli('device list --csv --where', where);

it('names each bad row, and changes nothing', async () => {
  const text = 'device,kind\nok,\nbad name,\nok,tasmota\noperator,\nx,toaster\ny,,stray\n';
  const { code, stderr } = await run('device import', ...fileArgs(text));
  expect([code, stderr.match(/(?<=^Line )\d+/gm)]).toEqual([2, ['3', '4', '5', '6', '7']]);
  expect(await run('device import', ...fileArgs('device\nok'), '--logins', pathOf('no/l.csv'))).toMatchObject({
    code: 2,
  });
  expect([await exported('name=ok'), existsSync(pathOf('logins.csv'))]).toEqual([
    'device,kind,label,location\n',
    false,
  ]);
});

it('previews, imports, and reads its own export as unchanged', async () => {
  const text = 'device,kind,label,location,max,note\na-1,tasmota,=1+1,Küche,-15,"x, ""y"""\na-2,,\'=q,-,+4,"1,5"\n';
  expect(await node.cli('device import --dry-run', ...fileArgs(text))).toMatch(
    /a-1 +add +kind: tasmota.*max: -15.*Would add 2/s,
  );
  const { loginsFile } = await imported(text);
  const saved = readFileSync(loginsFile, 'utf8');
  expect(statSync(loginsFile).mode & 0o777).toBe(0o600);
  for (const login of loginsIn(saved)) expect(await mqttLogin(node, login)).toBe(0);
  const csv = await exported('name=a-*');
  expect(csv).toContain(`a-1,tasmota,'=1+1,Küche,-15,"x, ""y"""\n`);
  for (const each of [csv, text]) expect(await imported(each)).toMatchObject({ added: 0, updated: 0, unchanged: 2 });

  const second = await imported('device,max\na-1,\na-3,7\n');
  expect(second.devices[0].changes).toEqual([{ field: 'max', from: '-15', to: '' }]);
  expect([second.loginsFile, readFileSync(loginsFile, 'utf8')]).toEqual([pathOf('logins-2.csv'), saved]);
});

it('gives a device no twin in another case, by any path', async () => {
  await node.cli('device add cold-room');
  const refused = await run('device add Cold-Room');
  expect([refused.code > 0, refused.stderr]).toEqual([
    true,
    expect.stringContaining('There is a device named cold-room'),
  ]);
  const params = { site: 'home', device: 'COLD-ROOM' };
  await expect(callGateways(node.endpoints, DEVICES.add, { params, body: {} })).rejects.toThrow('only in case');
  for (const text of ['device,location\nCold-Room,Cellar', 'name,location\nCold Room,Yard'])
    expect(await imported(text)).toMatchObject({ added: 0, devices: [{ device: 'cold-room', action: 'update' }] });
  expect((await run('device import', ...fileArgs('device\nShed\nshed'))).stderr).toContain('occurs twice');

  writeFileSync(pathOf('Cold-Room.csv'), 'time,temperature\n2026-03-01T10:00:00Z,4\n');
  const flux =
    ',result,table,_time,_value,_field,_measurement,topic\n,,0,2026-03-01T10:00:00Z,57,ENERGY_Total,m,tele/COLD-room/SENSOR\n';
  writeFileSync(pathOf('flux.csv'), flux);
  for (const file of ['Cold-Room.csv', 'flux.csv']) await node.cli('store import', pathOf(file));
  const series = await queryStore(node.endpoints, 'SELECT temperature, energy FROM reading GROUP BY device');
  expect(series).toMatchObject([{ tags: { device: 'cold-room' }, values: [[expect.anything(), 4, 57]] }]);
});

it("describes the devices behind a hub from that system's own list", async () => {
  const zigbee = await connect(node, await node.json('device add zigbee --kind zigbee2mqtt'));
  await zigbee.publishAsync('zigbee2mqtt/Hall lamp', '{"brightness":5}', { qos: 1 });
  await zigbee.endAsync();
  await node.cli('device add lora --kind ttn');
  const lamp = deviceId('zigbee.Hall lamp');
  await eventually(() => node.cli('device show', lamp).then((text) => expect(text).toContain('brightness')));
  for (const [text, device] of [
    ['friendly_name,model,location\nHall lamp,E27,Hall', lamp],
    ['friendly_name,ieee_address,model,location\ndoor,0x01,D1,Hall', 'zigbee.door'],
    ['[{"friendly_name":"attic/fan","ieee_address":"0x02"}]', deviceId('zigbee.attic/fan')],
    ['{"ids":{"device_id":"barn","dev_eui":"70B3D57ED0000002"},"name":"Barn"}', 'lora.barn'],
    ['id;dev_eui;name\nsilo;70B3D57ED0000001;Silo 1', 'lora.silo'],
  ])
    expect(await imported(text as string)).toMatchObject({ added: 0, devices: [{ device, action: 'update' }] });
  expect(await imported('name,type\nDevice 1,probe')).toMatchObject({ added: 1 });
});

it('changes the selected devices only after a confirmation, and audits that', async () => {
  const logins = loginsOf((await imported(fleetCsv(4, 2))).loginsFile);
  const codes = (some = logins) => Promise.all(some.map(async (login) => (await mqttLogin(node, login)) === 0));
  const shop = ['--where', 'location=Store 02'];
  for (const command of ['set --attribute a=b', 'rotate', 'lock-out', 'remove'])
    expect((await run(`device ${command}`, ...shop)).stderr).toMatch(/matches 2: d-2, d-3.*Nothing was changed/s);
  expect(
    await node.json('device set d-* --where type=freezer --attribute max= --attribute Zone=b --yes'),
  ).toMatchObject({ updated: 2 });
  expect(await exported('zone=b')).toMatch(/location,type,zone\nd-0,.*\nd-2,.*,freezer,b\n$/);
  const rotated = loginsOf((await node.json('device rotate --yes --logins', pathOf('new.csv'), ...shop)).loginsFile);
  expect(await codes([...logins, ...rotated])).toEqual([true, true, false, false, true, true]);
  await node.cli('device lock-out d-* --where type=shelf --yes');
  expect(await codes([...logins.slice(0, 2), ...rotated])).toEqual([true, false, true, false]);
  expect(await node.json('device remove --yes', ...shop)).toMatchObject({ devices: ['d-2', 'd-3'] });
  expect(await codes([logins[0]!, ...rotated])).toEqual([true, false, false]);
  const log = await node.cli('audit list --json');
  for (const act of ['add', 'set', 'rotate', 'lock-out', 'remove'])
    expect(log).toMatch(new RegExp(`"device\\.${act}"[^}]*d-3`));
  expect((await imported('device\nd-2')).devices).toMatchObject([
    { action: 'add', note: expect.stringContaining('removed') },
  ]);
});

it('takes an imported limit into the monthly record', async () => {
  await node.cli('alert add warm --where type=cold --when', 'temperature > @max');
  await imported('device,type,max\ncold-1,cold,-15\ncold-2,cold,-7\n');
  await addDevices(node, { 'cold-2': {} });
  const month = new Date().toISOString().slice(0, 7);
  await eventually(async () => {
    const page = await node.cli(`data report --device cold-2 --month ${month} --output -`);
    expect(page).toMatch(/above [-−]7 °C/);
    expect(page).not.toMatch(/[-−]15 °C/);
  });
});

it('[full] keeps the saved logins valid when an import is interrupted and repeated', async () => {
  const rows = [{ device: 'half-1' }, { device: 'half-2' }];
  const send = (body: object) => callGateways(node.endpoints, DEVICE_BATCHES.apply, { body: { rows, ...body } });
  const { logins, issue } = await send({ loginsOnly: true });
  await send({ rows: rows.slice(0, 1), issue });
  const { loginsFile, ...result } = await imported('device\nhalf-1\nhalf-2\n');
  expect(result).toMatchObject({ added: 1, unchanged: 1 });
  for (const login of [...logins, ...loginsOf(loginsFile)]) expect(await mqttLogin(node, login)).toBe(0);
});

it('[full] follows a rename, and gives no login to a device that reports without one', async () => {
  const [login] = loginsOf((await imported('device\nold')).loginsFile);
  await addDevices(node, { old: {}, flashed: {} });
  await node.cli('device rename old new --yes');
  expect((await run('device import', ...fileArgs('device\nold'))).stderr).toContain('old is now named new');
  expect(await imported('device,kind,max\nnew,lattice,1\nflashed,,2\n')).toMatchObject({ added: 0, updated: 2 });
  const { loginsFile } = await node.json('device rotate ne* --yes --logins', pathOf('renamed.csv'));
  expect(loginsOf(loginsFile)).toMatchObject([{ device: 'new', username: 'old' }]);
  expect(await mqttLogin(node, login!)).not.toBe(0);
  await node.cli('device remove --where max=1 --yes');
  expect(await mqttLogin(node, loginsOf(loginsFile)[0]!)).not.toBe(0);
});
