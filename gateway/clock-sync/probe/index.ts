export { GatewayProbes } from './gateway-probes.ts';
export type { ProbeLimits } from './limits.ts';
export { MqttProbes } from './mqtt-probes.ts';
export { randomToken } from './packet.ts';
export { ProbePaths } from './probe-paths.ts';
export { ProbeSocket, type ProbeSocketOptions } from './socket/probe-socket.ts';
export { TransportProbes } from './transport-probes.ts';
export {
  type Exchange,
  PROBE_PATHS,
  type ProbePathName,
  type ProbePeer,
  type ProbeSource,
  type Unanswered,
} from './types.ts';
