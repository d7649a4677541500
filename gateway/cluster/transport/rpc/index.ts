export type { CallOptions } from './client.ts';
export type { RpcLimits } from './limits.ts';
export { defineMethod, type Method } from './method.ts';
export { Rpc, type RpcOptions } from './rpc.ts';
