export { startWithSetup } from './runner.ts';
