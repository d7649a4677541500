export { Association, type NtpEstimate } from './association.ts';
export type { MeshReading } from './responder.ts';
export { NtpServer } from './server.ts';
