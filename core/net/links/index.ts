export { keyPinOf, keyPinSchema, peerKeyPin, pinnedTo } from './key-pin.ts';
export { PendingSockets } from './pending-sockets.ts';
export { isTlsError } from './tls-error.ts';
export { readTlsFiles, type TlsMaterial } from './tls-files.ts';
