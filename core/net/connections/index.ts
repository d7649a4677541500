export { PreAuthConnections } from './pre-auth-connections.ts';
