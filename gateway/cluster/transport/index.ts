export { TcpTransport, type TcpTransportOptions } from './tcp/tcp-transport.ts';
export {
  ARTIFACT_CHANNELS,
  type ByteSource,
  type GatewayIdentity,
  MESSAGE_BYTES_MAX,
  type Peer,
  type PeerDown,
  type PeerId,
  type PeerState,
  peerIdOf,
  type Transport,
  type Unsubscribe,
} from './types.ts';
