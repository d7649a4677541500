export { etcdDriverSchema } from './config.ts';
export { openEtcdCoordinator } from './open.ts';
