import { connect, isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { createWebSocketStream, WebSocket } from 'ws';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { pinnedTo, readTlsFiles, type TlsMaterial } from '../../../core/net/links/index.ts';
import { addressText, type LinkAddress } from './address.ts';
import { Connection, WRITE_BYTES_MAX } from './connection.ts';
import type { LinkTls } from './tls-files.ts';

export const LINK_SUBPROTOCOL = 'lattice-link';

export interface DialOptions {
  clock: Clock;
  tls?: LinkTls | undefined;
  /** The expected hash of the peer's public key, checked instead of the host name. */
  keyPin?: string | undefined;
}

/**
 * Connects to another broker, buffering writes until connected. Connection and certificate failures go to onClose. The handshake
 * supplies the timeout.
 *
 * Throws LINK_CERTIFICATE if a TLS file is unreadable or invalid.
 */
export function dial(address: LinkAddress, { clock, tls: files = {}, keyPin }: DialOptions): Connection {
  if (keyPin !== undefined && !address.isTls) throw new LatticeError('LINK_CERTIFICATE', 'A key pin requires TLS.');
  const material = address.isTls ? { ...readTlsFiles(files), ...(keyPin !== undefined && pinnedTo(keyPin)) } : {};
  return new Connection(streamTo(address, material), clock, addressText(address));
}

function streamTo(address: LinkAddress, material: TlsMaterial): Duplex {
  const { host, port, isTls, isWebSocket } = address;
  if (isWebSocket) {
    const bounds = { perMessageDeflate: false, maxPayload: WRITE_BYTES_MAX };
    return createWebSocketStream(new WebSocket(addressText(address), LINK_SUBPROTOCOL, { ...material, ...bounds }));
  }
  if (!isTls) return connect({ host, port, noDelay: true });
  const socket = tls.connect({ ...material, host, port, ...(isIP(host) === 0 ? { servername: host } : {}) });
  socket.setNoDelay(true);
  return socket;
}
