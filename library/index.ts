export { LatticeError } from '../core/errors/index.ts';
export { connect } from './device.ts';
export { subscribe } from './subscribe.ts';
