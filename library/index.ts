export { LatticeError } from '../core/base/errors/index.ts';
export { defineDevice } from '../core/device/definition/index.ts';
export { connect } from './device.ts';
export { history } from './history.ts';
export { openSite } from './site/index.ts';
export type * from './site/public.ts';
export { subscribe } from './subscribe.ts';
export type * from './types.ts';
