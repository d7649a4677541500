export { answerErrors, checked } from './responses.ts';
export { coordinationRoutes } from './routes.ts';
