export { consoleRoute } from './console-routes.ts';
export { gatewayRequest } from './request.ts';
export { answerOf, lost } from './responses.ts';
