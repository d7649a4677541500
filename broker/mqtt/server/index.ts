export type { Connection } from './connection.ts';
export { type BridgedMessage, HOLD_MS, Ingress } from './ingress.ts';
export { type Listeners, openListeners } from './listeners.ts';
export { type CleanReceiver, MessageRouter, type SessionConsumer } from './message-router.ts';
export { type FastPathHandler, MqttServer } from './mqtt-server.ts';
export { OfflineSessions } from './offline-sessions.ts';
export { disconnectFor } from './replies.ts';
export { Roaming } from './roaming.ts';
export { ShareDispatch } from './share-dispatch.ts';
