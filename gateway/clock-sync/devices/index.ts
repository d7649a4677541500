export { MqttAnswers } from './mqtt-responder.ts';
export { deviceTimeSchema, type MeshAt, noDeviceTimeCounts } from './options.ts';
export { UdpAnswers } from './udp-responder.ts';
