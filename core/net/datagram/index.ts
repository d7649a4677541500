export { type PeerAddress, PeerAddresses, type PeerAddressesOptions } from './peer-addresses.ts';
export { ReplayWindow } from './replay-window.ts';
