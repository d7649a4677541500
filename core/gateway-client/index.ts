export { answerOf, lost } from './answers.ts';
export { gatewayRequest } from './request.ts';
