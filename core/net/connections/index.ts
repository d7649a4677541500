export { Strangers } from './pre-auth-connections.ts';
