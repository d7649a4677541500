export { MqttAnswers } from './mqtt-answers.ts';
export { deviceTimeSchema, type MeshAt, noDeviceTimeCounts } from './options.ts';
export { UdpAnswers } from './udp-answers.ts';
