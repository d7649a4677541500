export { type GatewayProgress, PROGRESS_FILE, seedProgress } from './file.ts';
export { BufferHold } from './hold.ts';
export { type Recovered, recover } from './recover.ts';
export { ProgressSaver } from './saver.ts';
