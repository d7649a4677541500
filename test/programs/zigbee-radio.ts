import { EventEmitter } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

/*
 * Runs the real zigbee2mqtt with a simulated radio, as a forked process. The argument is the node_modules folder that holds it.
 * Devices 1 to 3 are thermometers, and 4 and 5 are plugs. The parent sends a `RadioRequest`, and gets `[plug, isOn]` for each command.
 */

export type RadioRequest =
  | { device: number; temperatureCel: number }
  | { device: number; isOn: boolean }
  /** As from zigbee2mqtt's own web page, which works without a broker. */
  | { request: string; body: object };

interface Frame {
  cluster: { ID: number };
  command: { ID: number; name: string };
  header: { isSpecific: boolean };
}

const load = createRequire(join(process.argv[2] as string, 'zigbee2mqtt/'));
const { Zcl } = load('zigbee-herdsman');
const CLUSTER = {
  basic: 0,
  power: 1,
  groups: 4,
  onOff: 6,
  pollControl: 32,
  temperature: 1026,
  humidity: 1029,
  sonoff: 0xfc11,
};
const THERMOMETER = { type: 'EndDevice', modelId: 'SNZB-02D', manufName: 'SONOFF', powerSource: 'Battery' };
const PLUG = {
  type: 'Router',
  modelId: 'TRADFRI control outlet',
  manufName: 'IKEA of Sweden',
  powerSource: 'Mains (single phase)',
};
const ieeeOf = (device: number): string => `0x00124b000000000${device}`;
const plugs = new Map<number, boolean>();
let sequence = 0;

function packet(address: number, clusterID: number, command: string, payload: object): object {
  const frame = Zcl.Frame.create(0, 1, true, undefined, ++sequence % 256, command, clusterID, payload, {});
  const link = { endpoint: 1, destinationEndpoint: 1, linkquality: 120, groupID: 0, wasBroadcast: false };
  return { clusterID, address, header: frame.header, data: frame.toBuffer(), ...link };
}

function report(device: number, cluster: number, dataType: number, attrData: number): void {
  radio.emit('zclPayload', packet(device, cluster, 'report', [{ attrId: 0, dataType, attrData }]));
}

function switchPlug(device: number, isOn: boolean): void {
  if (plugs.get(device) !== isOn) setImmediate(report, device, CLUSTER.onOff, Zcl.DataType.BOOLEAN, Number(isOn));
  plugs.set(device, isOn);
  process.send?.([device, isOn]);
}

const radio = Object.assign(new EventEmitter(), {
  start: async () => 'resumed',
  stop: async () => {},
  permitJoin: async () => {},
  supportsBackup: async () => false,
  getCoordinatorIEEE: async () => ieeeOf(0),
  getCoordinatorVersion: async () => ({ type: 'simulated', meta: {} }),
  getNetworkParameters: async () => ({ panID: 6754, extendedPanID: '0xdddddddddddddddd', channel: 11, nwkUpdateID: 0 }),
  sendZdo: async () => [0],
  sendZclFrameToAll: async () => {},
  async sendZclFrameToEndpoint(
    _ieee: string,
    device: number,
    _endpoint: number,
    { cluster, command, header }: Frame,
  ): Promise<object> {
    const isOnOff = cluster.ID === CLUSTER.onOff;
    if (isOnOff && header.isSpecific) switchPlug(device, command.name !== 'off');
    const attribute = isOnOff
      ? { attrId: 0, dataType: Zcl.DataType.BOOLEAN, attrData: Number(plugs.get(device) ?? false) }
      : { attrId: 0xfffd, dataType: Zcl.DataType.UINT16, attrData: 1 };
    const reply =
      command.name === 'read'
        ? packet(device, isOnOff ? cluster.ID : CLUSTER.basic, 'readRsp', [{ ...attribute, status: 0 }])
        : packet(device, CLUSTER.basic, 'defaultRsp', { cmdId: command.ID, statusCode: 0 });
    if (command.name !== 'defaultRsp') radio.emit('zclPayload', reply);
    return reply;
  },
});

const database = join(process.env['ZIGBEE2MQTT_DATA'] as string, 'database.db');
const endpoint = {
  profId: 260,
  epId: 1,
  devId: 0,
  inClusterList: Object.values(CLUSTER),
  outClusterList: [],
  clusters: {},
};
const paired = {
  manufId: 0,
  epList: [1],
  endpoints: { 1: endpoint },
  interviewState: 'SUCCESSFUL',
  meta: {},
  lastSeen: Date.now(),
};
const rows = [{ type: 'Coordinator' }, THERMOMETER, THERMOMETER, THERMOMETER, PLUG, PLUG].map((model, at) =>
  JSON.stringify({ id: at + 1, ieeeAddr: ieeeOf(at), nwkAddr: at, ...model, ...paired }),
);
if (!existsSync(database)) writeFileSync(database, rows.join('\n'));

load('zigbee-herdsman/dist/adapter/adapter.js').Adapter.create = async () => radio;
const { Controller } = load('./dist/controller.js');
const controller = new Controller(async () => {}, process.exit);
await controller.start();
process.on('disconnect', () => controller.stop(false));
process.on('message', (sent: RadioRequest) => {
  if ('request' in sent) controller.mqtt.onMessage(`zigbee2mqtt/${sent.request}`, JSON.stringify(sent.body));
  else if ('isOn' in sent) switchPlug(sent.device, sent.isOn);
  else report(sent.device, CLUSTER.temperature, Zcl.DataType.INT16, sent.temperatureCel * 100);
});
process.send?.('started');
