export { serveLocally } from './serve.ts';
