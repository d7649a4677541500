export { type Account, type Call, callGateways, findAtGateways, openAtGateways, raceGateways, send } from './client.ts';
export { neverSent, passOver, prefer, tryGateways } from './failover.ts';
export { type Input, type Operation, type Output, operation, type PathParams } from './operation.ts';
export { type Fetch, gatewayRequest } from './request.ts';
export { errorOf, errorSchema, readResponse } from './responses.ts';
export { checkVersion, siteRequest } from './site-request.ts';
export { urlOf } from './url.ts';
export { WARNING_HEADER } from './warnings.ts';
