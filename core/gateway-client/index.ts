export { gatewayRequest } from './request.ts';
export { answerOf, lost } from './responses.ts';
