export { addressText, type LinkAddress, linkAddressSchema } from './address.ts';
export { Connection } from './connection.ts';
export { dial } from './dial.ts';
export { type LinkListener, type ListenOptions, listen } from './listen.ts';
export { shakeHands } from './shake-hands.ts';
export { type LinkTls, linkTlsSchema } from './tls-files.ts';
