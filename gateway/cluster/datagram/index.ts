export { type PeerAddress, PeerAddresses } from './peer-addresses.ts';
export { ReplayWindow } from './replay-window.ts';
