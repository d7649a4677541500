export { MqttResponder } from './mqtt-responder.ts';
export { deviceTimeSchema, type MeshAt, noDeviceTimeCounts } from './options.ts';
export { UdpResponder } from './udp-responder.ts';
